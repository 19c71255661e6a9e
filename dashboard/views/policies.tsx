/** The policies in force: their status and signers, and for one, its rules' traffic and its history. */
import type { PolicyDetail, PolicyRow, PolicySignature } from "../../observe/contract.ts";
import { listNames, plural } from "../../observe/format.ts";
import { useAnswer } from "../answers.ts";
import { Copyable, Empty, Panel, Prose, Scroll, SignalCells, State } from "../parts/basics.tsx";
import { linkTo } from "../place.ts";
import type { ViewProps } from "./view-props.ts";

const ROWS_SHOWN = 500;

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
          <Scroll label="Policies">
            <table>
              <thead>
                <tr>
                  <th>Name</th>
                  <th>Kind</th>
                  <th>Status</th>
                  <th class="number">Revision</th>
                  <th>Signer</th>
                  <th>Signed, UTC</th>
                </tr>
              </thead>
              <tbody>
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
              </tbody>
            </table>
          </Scroll>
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
  return (
    <Panel title="Rules" aside={isDaily ? "since midnight, UTC" : "in the last half minute"}>
      <Scroll label="Rules">
        <table class="rules">
          <thead>
            <tr>
              <th>Rule</th>
              <th>{isDaily ? "Matches" : "Does"}</th>
              {(isDaily ? ["Requests"] : ["Rate", "Errors", "p50", "p99"]).map((title) => (
                <th key={title} class="number">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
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
          </tbody>
        </table>
      </Scroll>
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
      <Scroll label="History">
        <table>
          <thead>
            <tr>
              <th class="number">Revision</th>
              <th>Signer</th>
              <th>Signed, UTC</th>
              <th>Applied on</th>
              <th>Change</th>
              <th class="wide">To return to it</th>
            </tr>
          </thead>
          <tbody>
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
          </tbody>
        </table>
      </Scroll>
    </Panel>
  );
}
