/** Keeps the agent of a node in line with the plans of its model. */

import { type FSWatcher, watch } from "node:fs";
import { haveSameItems, reusing } from "../../../core/collections/reuse.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import type { MeshView } from "../../../core/view.ts";
import type { Concern } from "../../../observe/report.ts";
import { checksCallers } from "../../../policies/kinds.ts";
import { type NetworkState, POD_SERVICE } from "../../../policies/network/contract.ts";
import { isService } from "../../../policies/services/declarations.ts";
import type { NetworkNamespace } from "../../../transport/capture/contract.ts";
import type { Capture } from "../../capture/capture.ts";
import type { Registration } from "../../registrations/registration.ts";
import { Reconciler } from "../reconciler.ts";
import type { PodRights } from "../rights.ts";
import type { ClusterObjects, Objects } from "./cluster-objects.ts";
import { protectionOf } from "./guards.ts";
import type { Place } from "./instances.ts";
import { NodeModel, type Plan } from "./model.ts";
import type { NodeFiles } from "./node-files.ts";
import { mayBeOfPod, type Placement } from "./placement.ts";
import { RouteProtocols } from "./route-protocols.ts";
import { type Adopted, routedServices } from "./targets.ts";
import { platformTrouble, startedEarly, type Trouble, TroubleLog, unoffered } from "./troubles.ts";

/** The file of a namespace appears before the namespace is mounted on it, and its processes come later still. */
const SURVEY_DELAYS_MS = [0, 20, 100, 500];
/** In case that a notice of the folder is lost. It also ends what lingers. */
const SURVEY_INTERVAL_MS = 10_000;
const BATCH_MS_MIN = 100;
const BATCH_MS_MAX = 1_000;
/** Of the time, while changes keep coming. */
const PLANNING_SHARE = 0.1;
const EARLY_SHOWN_MS = 15 * 60_000;

export interface NodeAgentOptions {
  readonly place: Place;
  /** Where the container runtime mounts network namespaces. */
  readonly folder: string;
  readonly objects: Pick<ClusterObjects, "current" | "problem">;
  readonly files: NodeFiles;
  /** Changes with each start of the node. */
  readonly bootId: string;
  readonly capture: Pick<Capture, "set" | "survey" | "states"> &
    Partial<Pick<Capture, "callerProblem">>;
  readonly rights: {
    require(rights: PodRights): void;
    mayCall(workload: string): boolean;
    mayOffer(service: string): boolean;
  };
  readonly view: () => MeshView;
  readonly policies: () => readonly PolicyDocument[];
  /** Resolves once all threads enforce it. */
  readonly setNetwork: (state: NetworkState) => Promise<void>;
  /** Resolves with those that are refused, and why. */
  readonly offer: (instances: readonly Registration[]) => Promise<Map<Registration, string>>;
  readonly onError: (error: Error) => void;
}

export class NodeAgent {
  readonly #options: NodeAgentOptions;
  readonly #model: NodeModel;
  readonly #reconciler: Reconciler;
  readonly #troubles = new TroubleLog();
  readonly #watcher: FSWatcher;
  readonly #interval = setInterval(() => {
    this.#isFullSurveyDue = true;
    this.#resurvey();
  }, SURVEY_INTERVAL_MS).unref();
  readonly #applied = { network: "", instances: "", adopted: {} as Adopted };
  readonly #routes = reusing((policies: readonly PolicyDocument[]) => ({
    routed: routedServices(policies),
    protocols: new RouteProtocols(policies),
  }));
  #policies: readonly PolicyDocument[] = [];
  /** Most policies of a large cluster are its Services, which the node reads from the cluster itself. */
  readonly #withoutServices = reusing((all: readonly PolicyDocument[]) => {
    const current = all.filter((document) => !isService(document));
    if (!haveSameItems(current, this.#policies)) this.#policies = current;
    return this.#policies;
  });
  #namespaces: readonly NetworkNamespace[] = [];
  /** Only the periodic survey looks into these again, because a new pod causes a dozen surveys. */
  #placed: Placement = new Map();
  #isFullSurveyDue = true;
  /** The pods at the time of the last survey; undefined if another one is due. */
  #surveyedFor: Objects["pods"] | undefined;
  #refused: readonly Trouble[] = [];
  #batch: NodeJS.Timeout | undefined;
  #unready = "the objects of the cluster have not arrived";
  #batchMs = BATCH_MS_MIN;
  #isGuarding = true;
  /** The pods that ran before the agent, after a reboot of their node. */
  #early: { readonly names: readonly string[]; readonly untilMs: number } | undefined;

  constructor(options: NodeAgentOptions) {
    this.#options = options;
    this.#model = new NodeModel(options.place, (options.files.read("adopted") ?? {}) as Adopted);
    this.#reconciler = new Reconciler(() => this.#reconcile(), options.onError);
    this.#watcher = watch(options.folder, () => {
      for (const ms of SURVEY_DELAYS_MS) setTimeout(() => this.#resurvey(), ms).unref();
    }).on("error", options.onError);
    this.#reconciler.request();
  }

  /** Why the agent could not take over from a predecessor yet; "" from the moment that it could. */
  get unready(): string {
    return this.#unready;
  }

  concerns(): Concern[] {
    return this.#troubles.concerns(Date.now());
  }

  /** For changes that the calls of a pod may be waiting for. */
  update(): void {
    this.#reconciler.request();
  }

  /** For Services and the mesh, which change all the time in a large cluster. */
  readonly updateSoon = (): void => {
    this.#batch ??= setTimeout(() => {
      this.#batch = undefined;
      this.update();
    }, this.#batchMs).unref();
  };

  /** Lets plaintext calls through from now on, because the mesh is being removed. */
  unguard(): void {
    this.#isGuarding = false;
    this.update();
  }

  /** Leaves everything as it is. */
  stop(): Promise<void> {
    this.#watcher.close();
    clearInterval(this.#interval);
    return this.#reconciler.stop();
  }

  #resurvey(): void {
    this.#surveyedFor = undefined;
    this.update();
  }

  async #reconcile(): Promise<void> {
    const { rights } = this.#options;
    const objects = this.#options.objects.current;
    let troubles: readonly Trouble[] = [];
    try {
      if (objects === undefined) return;
      if (this.#surveyedFor !== objects.pods) {
        this.#surveyedFor = objects.pods;
        await this.#survey();
      }
      const startedAt = performance.now();
      // The pod of a namespace that has just appeared may have arrived meanwhile.
      const plan = this.#plan(this.#options.objects.current ?? objects);
      const pauseMs = (performance.now() - startedAt) / PLANNING_SHARE;
      this.#batchMs = Math.min(BATCH_MS_MAX, Math.max(BATCH_MS_MIN, pauseMs));
      this.#placed = plan.placement;
      rights.require(plan.rights);
      this.#early ??= this.#findEarly(plan);
      await this.#apply(plan);
      troubles = [...plan.troubles, ...this.#refused];
      if (this.#unready !== "") this.#unready = this.#whyUnready(plan);
    } catch (error) {
      this.#surveyedFor = undefined;
      const title = `The agent of ${this.#options.place.node} cannot follow its pods`;
      troubles = [platformTrouble(title, `${(error as Error).message}.`, "Read the agent's log")];
      throw error;
    } finally {
      this.#troubles.update([...troubles, ...this.#ownTroubles()], Date.now());
    }
  }

  async #survey(): Promise<void> {
    const { capture, folder } = this.#options;
    // Only the names that runtimes draw at random never come back for another namespace.
    const settled = this.#namespaces.filter(
      ({ path, cgroups }) => this.#placed.has(path) && cgroups.length > 0 && mayBeOfPod(path),
    );
    const known = new Map(this.#isFullSurveyDue ? [] : settled.map((each) => [each.path, each]));
    this.#isFullSurveyDue = false;
    const found = await capture.survey(folder, [...known.keys()]);
    this.#namespaces = found.map((each) => known.get(each.path) ?? each);
  }

  #plan(objects: Objects): Plan {
    const { view, rights } = this.#options;
    const policies = this.#withoutServices(this.#options.policies());
    const access = this.#isGuarding ? policies.filter(checksCallers) : [];
    return this.#model.plan({
      objects,
      nowMs: performance.now(),
      isStale: this.#options.objects.problem !== "",
      namespaces: this.#namespaces,
      view: view(),
      ...this.#routes(policies),
      ...protectionOf(access),
      mayOffer: (service) => rights.mayOffer(service),
    });
  }

  async #apply({ network, instances, capture, adopted }: Plan): Promise<void> {
    const { setNetwork, offer, files, place } = this.#options;
    const applied = this.#applied;
    // NetworkPolicy must know a pod before the pod calls or is called.
    const networkText = JSON.stringify(network);
    if (networkText !== applied.network) await setNetwork(network);
    applied.network = networkText;
    if (adopted !== applied.adopted) files.write("adopted", adopted);
    applied.adopted = adopted;
    const captured = this.#options.capture.set(capture);
    const instancesText = JSON.stringify(instances);
    if (instancesText !== applied.instances) {
      this.#refused = [...(await offer(instances))].map(([{ namespace, name }, why]) =>
        unoffered(`${namespace}/${name}`, place.node, `${why}.`),
      );
    }
    applied.instances = instancesText;
    // Later on, a pod that ends must not wait for the rules of all others.
    if (this.#unready !== "") await captured;
  }

  #findEarly({ capture }: Plan) {
    const { files, bootId } = this.#options;
    const hasRebooted = (files.read("boot") ?? bootId) !== bootId;
    files.write("boot", bootId);
    const names = hasRebooted ? capture.namespaces.map(({ name }) => name) : [];
    return { names, untilMs: Date.now() + EARLY_SHOWN_MS };
  }

  #whyUnready({ rights: { workloads, services } }: Plan): string {
    const { rights, capture } = this.#options;
    // A bridge of an earlier release never grants the service of the pods' addresses.
    const needed = services.filter((each) => !each.endsWith(`/${POD_SERVICE}`));
    const lacking =
      workloads.find((each) => !rights.mayCall(each)) ??
      needed.find((each) => !rights.mayOffer(each));
    if (lacking !== undefined) return `the certificate does not cover ${lacking} yet`;
    const failed = capture.states().find(({ state }) => state === "failed");
    return failed === undefined ? "" : `cannot capture ${failed.name}: ${failed.problem}`;
  }

  #ownTroubles(): Trouble[] {
    const { objects, files, place } = this.#options;
    const troubles: Trouble[] = [];
    const { names = [], untilMs = 0 } = this.#early ?? {};
    if (names.length > 0 && Date.now() < untilMs) troubles.push(startedEarly(names, place.node));
    if (objects.problem !== "") {
      const title = "Agents cannot watch the API server";
      const reason = `Calls go on, but changes of pods and Services are not noticed. On ${place.node}: ${objects.problem}.`;
      troubles.push(platformTrouble(title, reason, "Check the cluster's control plane"));
    }
    const { callerProblem = "" } = this.#options.capture;
    if (callerProblem !== "") {
      const title = `Pods on ${place.node} see the node's address instead of their callers'`;
      const remedy = `On ${place.node}: check that the kernel has policy routing and nftables`;
      troubles.push(platformTrouble(title, `${callerProblem}.`, remedy));
    }
    if (files.problem !== "") {
      const title = `The agent of ${place.node} cannot store the cluster's objects`;
      const reason = `It could not restart correctly while the API server is down: ${files.problem}.`;
      troubles.push(platformTrouble(title, reason, `On ${place.node}: check the disk`));
    }
    return troubles;
  }
}
