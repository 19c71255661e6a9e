/**
 * The verdict of a peer that only tests whether it reaches this agent. Both planes end such a
 * handshake with a refusal, so that no connection opens, and neither side reports it.
 */
export const DIAL_BACK_REFUSAL = "this is only a test of the address";
