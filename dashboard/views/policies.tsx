/** The policies in force: their status and signers, and for one, its rules' traffic and its history. */
import type { PolicyDetail, PolicyRow, PolicySignature } from "../../observe/contract.ts";
import { listNames, plural } from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { Copyable, Empty, Panel, Prose, SignalCells, State } from "../parts/basics.tsx";
import { numeric, SIGNAL_COLUMNS, Table, wide } from "../parts/table.tsx";
import { linkTo } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const ROWS_SHOWN = 500;
const SIGNATURE_COLUMNS = [...numeric("Revision"), "Signer", "Signed, UTC"];

/** `policy`: "KIND/NAMESPACE/NAME", "KIND/NAME" without a namespace, or "" for the list. */
export function Policies({ at, policy }: ViewProps & { readonly policy: string }) {
  return policy === "" ? <List at={at} /> : <Detail at={at} policy={policy} />;
}

function pathOf({ kind, namespace, name }: PolicyRow): string {
  return [kind, namespace, name].filter(Boolean).join("/");
}

function nameOf({ namespace, name }: PolicyRow): string {
  return namespace === "" ? name : `${namespace}/${name}`;
}

function isTroubled({ problems, signature }: PolicyRow): boolean {
  return problems.length > 0 || signature.signerRevoked;
}

function List({ at }: Pick<ViewProps, "at">) {
  const { value } = useAnswer<readonly PolicyRow[]>("/v1/mesh/policies", undefined);
  if (value === undefined) return <p class="waiting">Asking the agents …</p>;
  const rows = value.toSorted((one, other) => Number(isTroubled(other)) - Number(isTroubled(one)));
  const shown = rows.length > ROWS_SHOWN ? `the first ${ROWS_SHOWN} of ` : "";
  return (
    <div class="events">
      <h1 class="hidden">Policies</h1>
      <Panel title="In force now" aside={`${shown}${plural(rows.length, "object")}`}>
        {rows.length === 0 ? (
          <Empty title="No policies">
            Every service is open to all callers. Apply some with{" "}
            <Copyable text="grapevine policy apply -f FILE" />
          </Empty>
        ) : (
          <Table label="Policies" columns={["Name", "Kind", "Status", ...SIGNATURE_COLUMNS]}>
            {rows.slice(0, ROWS_SHOWN).map((row) => (
              <tr key={pathOf(row)}>
                <td>
                  <a href={linkTo(`policies/${pathOf(row)}`, at)}>{nameOf(row)}</a>
                </td>
                <td>{row.kind}</td>
                <td>
                  <Status row={row} />
                </td>
                <SignatureCells signature={row.signature} />
              </tr>
            ))}
          </Table>
        )}
      </Panel>
    </div>
  );
}

function Status({ row: { problems, dryRun } }: { readonly row: PolicyRow }) {
  const reasons = [...new Set(problems.map((problem) => problem.split(":")[0]))].join(", ");
  if (reasons !== "") return <State level="warning" text={reasons} />;
  return <State level="ok" text={dryRun ? "dry run" : "in force"} />;
}

function SignatureCells({ signature }: { readonly signature: PolicySignature }) {
  const { revision, signer, signerRevoked, signedAt } = signature;
  return (
    <>
      <td class="number">{revision}</td>
      <td>
        {signer} {signerRevoked && <span class="tag">revoked</span>}
      </td>
      <td>
        <time>{signedAt.slice(0, 19).replace("T", " ")}</time>
      </td>
    </>
  );
}

function Detail({ at, policy }: Pick<ViewProps, "at"> & { readonly policy: string }) {
  const parts = policy.split("/");
  const [kind = "", namespace = "", name = ""] =
    parts.length > 2 ? parts : [parts[0], "", parts[1]];
  const query = new URLSearchParams({ kind, namespace, name });
  const { value, problem } = useAnswer<PolicyDetail>(`/v1/mesh/policy?${query}`, undefined);
  if (problem !== undefined) {
    return (
      <Empty title="Not in force">
        <Prose text={problem} />
      </Empty>
    );
  }
  if (value === undefined) return <p class="waiting">Asking the agents …</p>;
  return (
    <div class="detail">
      <div class="title">
        <h1>
          {value.kind} {nameOf(value)}
        </h1>
        <Status row={value} />
        <span class="reach">
          {value.services.map((service) =>
            service.endsWith("/*") ? (
              <span key={service}>{service}</span>
            ) : (
              <a key={service} href={linkTo(`service/${service}`, at)}>
                {service}
              </a>
            ),
          )}
        </span>
      </div>
      {value.problems.map((text) => (
        <aside key={text} class="notice warning">
          <State level="warning" text="" />
          <p>{text}</p>
        </aside>
      ))}
      {value.rules.length > 0 && <Rules rules={value.rules} uncounted={value.uncounted} />}
      <History detail={value} />
    </div>
  );
}

function Rules({ rules, uncounted }: Pick<PolicyDetail, "rules" | "uncounted">) {
  const isDaily = rules.some(({ today }) => today !== null);
  const columns = isDaily
    ? ["Rule", "Matches", ...numeric("Requests")]
    : ["Rule", "Does", ...SIGNAL_COLUMNS];
  return (
    <Panel title="Rules" aside={isDaily ? "since midnight, UTC" : "in the last half minute"}>
      <Table label="Rules" class="rules" columns={columns}>
        {rules.map(({ rule, text, signals, today }) => (
          <tr key={rule}>
            <td>{rule}</td>
            <td class="words">{text}</td>
            {signals !== null ? (
              <SignalCells signals={signals} />
            ) : (
              <td class="number" colSpan={isDaily ? 1 : 4}>
                {today?.toLocaleString("en") ?? "not counted"}
              </td>
            )}
          </tr>
        ))}
      </Table>
      {uncounted.length > 0 && (
        <p class="note">Requests at {listNames(uncounted)} are not counted.</p>
      )}
    </Panel>
  );
}

function History({ detail }: { readonly detail: PolicyDetail }) {
  const { kind, namespace, name, versions } = detail;
  const named = `${kind.toLowerCase()}/${name}${namespace === "" ? "" : ` --namespace ${namespace}`}`;
  return (
    <Panel title="History" aside={plural(versions.length, "version")}>
      <Table
        label="History"
        columns={[...SIGNATURE_COLUMNS, "Applied on", "Change", wide("To return to it")]}
      >
        {versions.map((version) => {
          const { hash, revision, acceptedBy, change, state } = version;
          const isShared = versions.some((one) => one !== version && one.revision === revision);
          const to = isShared ? hash.slice(0, 8) : revision;
          return (
            <tr key={hash}>
              <SignatureCells signature={version} />
              <td>{acceptedBy}</td>
              <td>
                {change} {state === "conflict" && <span class="tag">conflict</span>}
              </td>
              <td class="wide">
                {state === "current" ? (
                  <span class="quiet">in force</span>
                ) : (
                  <Copyable text={`grapevine policy rollback ${named} --to ${to}`} />
                )}
              </td>
            </tr>
          );
        })}
      </Table>
    </Panel>
  );
}
