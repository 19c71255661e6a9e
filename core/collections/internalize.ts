/**
 * Returns the one copy of a string that V8 keeps for names in code and keys of objects. Two such copies are
 * compared by their address, others byte by byte. For ids that are compared and looked up far more often than
 * they arrive.
 */
export function internalize<Text extends string>(text: Text): Text {
  return Object.keys({ [text]: 0 })[0] as Text;
}
