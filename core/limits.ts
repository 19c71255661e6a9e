/**
 * The limits of the mesh, each with the reason for its value. docs/reference/limits.md describes what happens
 * when one is reached.
 */

/** A document of one owner; larger ones would delay probes on the same connection. */
export const DOCUMENT_BYTES_MAX = 64 * 1024;
/** The part of a request body that is kept for a retry. */
export const RETRYABLE_BODY_BYTES_MAX = 64 * 1024;
/** What a mirror may lag behind its request; more than the windows of both streams, which open at different speeds. */
export const MIRROR_BYTES_MAX = 1024 * 1024;
/** Request line and header section together; what nginx and HAProxy accept, with room for cookies. */
export const HEAD_BYTES_MAX = 64 * 1024;
/** Of Connection, TE and Expect together. They are costly to parse, and an incomplete head is parsed after each read. */
export const OPTION_BYTES_MAX = 1024;
/** What agents and routes may add to a head, which must still fit into a frame. */
export const ADDED_HEAD_BYTES_MAX = 16 * 1024;
/** Header fields in one section; limits the work that one head can cause. */
export const HEADER_FIELDS_MAX = 256;
/** One control packet; a sync contains several documents. */
export const CONTROL_PACKET_BYTES_MAX = 1024 * 1024;
/** Control packets queued for one slow peer; beyond it, the oldest are dropped. */
export const CONTROL_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
/** Parallel control connections to one peer: simultaneous dials, and replacements of dead ones. */
export const CONTROL_CONNECTIONS_PER_PEER_MAX = 3;
/** Unauthenticated inbound connections of one port; each has a deadline. */
export const HANDSHAKES_MAX = 256;
/** Handshakes that a port starts per second: at 1 to 2 ms each, at most a fifth of a processor. */
export const HANDSHAKES_PER_SECOND_MAX = 100;
/** Handshakes started at once after a quiet period: a cluster starting on one host, for example. */
export const HANDSHAKES_BURST_MAX = 200;
/** Bytes accepted before authentication; a handshake with the largest certificate takes 10 KiB. */
export const UNAUTHENTICATED_BYTES_MAX = 32 * 1024;
/** Concurrent outbound control dials. */
export const CONTROL_DIALS_MAX = 256;
/** Decision records kept in memory for `explain`: the newest ones. */
export const RECORDS_NEWEST_MAX = 10_000;
/** Decision records of requests that failed, were retried or were slow. */
export const RECORDS_NOTABLE_MAX = 6_000;
/** Silence before the response head after which a proxied request fails with 504. */
export const RESPONSE_HEAD_IDLE_MS = 60_000;
/** Members in one cluster: twice the size that the design is intended for. */
export const MEMBERS_MAX = 20_000;
/** Instances registered by one agent, whose document must hold them all. */
export const INSTANCES_PER_AGENT_MAX = 1_000;
/** Method, target and version; a longer target is refused with 414. */
export const REQUEST_LINE_BYTES_MAX = 32 * 1024;
/** Extensions of all chunks of one body: hardly any client uses them, but attackers do. */
export const CHUNK_EXTENSION_BYTES_MAX = 16 * 1024;
/** Pipelined requests buffered until the previous one is answered. */
export const PIPELINED_BYTES_MAX = 64 * 1024;
/** Responses that wait for a client before its next requests do. Windows bound only each one's body. */
export const UNREAD_RESPONSE_BYTES_MAX = 1024 * 1024;
/** The rest of a request body that is discarded after the response, to keep the connection. */
export const UNREAD_BODY_BYTES_MAX = 256 * 1024;
/** Requests that one agent routes concurrently; each holds a body prefix and a record. */
export const REQUESTS_IN_FLIGHT_MAX = 20_000;
/** How long deregistering waits for requests: half of the 10 s after which `docker stop` kills. */
export const DEREGISTER_MS_MAX = 5_000;
/** Idle streams that one agent routes, and that it serves, besides its requests; about a gigabyte of memory. */
export const IDLE_STREAMS_MAX = 100_000;
/** A gRPC call whose deadline is further away than this is taken for a stream that is meant to last. */
export const LASTING_CALL_MS = 60_000;
/** Attempts in flight from one caller to one instance; beyond it, the instance counts as full. */
export const ATTEMPTS_PER_INSTANCE_MAX = 4_000;
/** The same over a link: a slow instance must leave streams for the others on its agent. */
export const ATTEMPTS_PER_REMOTE_INSTANCE_MAX = 1_536;
/** Attempts in flight at one of the agent's own instances, from all callers together. */
export const INBOUND_PER_INSTANCE_MAX = 8_000;
/** Attempts in flight at all of the agent's own instances. */
export const INBOUND_IN_FLIGHT_MAX = 20_000;
/** Attempts per request, including the first. */
export const ATTEMPTS_MAX = 3;
/** Entries of a preference list that are computed initially and kept in a record. */
export const PREFERENCE_RECORDED_MAX = 8;
/** Candidates with their verdicts in one record. */
export const CANDIDATES_RECORDED_MAX = 32;
/** Characters of a path, key or host in a record: ten thousand records must stay small. */
export const RECORDED_TEXT_CHARS_MAX = 512;
/** Added for the caller, so that the instance's own agent times out first. */
export const RESPONSE_HEAD_SLACK_MS = 5_000;
/** Messages queued for one actor; a longer queue would mostly hold messages that have expired. */
export const ACTOR_MAILBOX_MAX = 1_000;
/** Idle time after which an actor is passivated, as in Pekko. */
export const ACTOR_IDLE_MS = 120_000;
/** Default timeout of an actor call. */
export const ACTOR_CALL_TIMEOUT_MS = 5_000;
/** Activations on one host, at about two kilobytes each plus their state. */
export const ACTIVATIONS_MAX = 200_000;
/** Timers of one activation. */
export const ACTOR_TIMERS_MAX = 1_000;
/** UTF-8 bytes of an actor's key: enough for a URL or two identities. */
export const ACTOR_KEY_BYTES_MAX = 1_024;
/** UTF-8 bytes of a method's name. */
export const ACTOR_METHOD_BYTES_MAX = 128;
/** How often a call is forwarded because another node owns its actor. */
export const ACTOR_FORWARDS_MAX = 2;
/** Actor types times the processes that host them, on one agent; its document must hold all. */
export const ACTOR_HOSTINGS_PER_AGENT_MAX = 256;
/** Describes the process that hosts an actor type: "pid 4711". */
export const ACTOR_ADDRESS_CHARS_MAX = 64;
/** After this, a host that has reached no other member accepts actors anyway. */
export const JOIN_TIMEOUT_MS = 10_000;
/** Labels of one agent, whose document must hold them. */
export const LABELS_MAX = 32;

/** Threads of an agent that serve requests, besides its main thread. */
export const DATA_THREADS_MAX = 16;

/** After this time, an agent that has reached no other member serves what it knows. */
export const FIRST_SYNC_MS_MAX = 2_000;

/**
 * Requests wait for a breaker's probe until it is this old. It is a part of the second between the
 * probes of an outage, so that most requests to a silent service still fail at once.
 */
export const PROBE_WAIT_MS_MAX = 250;

/** How far the decision records of several threads may be out of order. */
export const RECORDS_LATE_MS_MAX = 250;

/** The default of the setting `drainTimeout`. */
export const DRAIN_TIMEOUT_MS = 15_000;
