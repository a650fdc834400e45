/** The error for a violated property. The message begins with the property's name (spec totem 19). */
export class Violation extends Error {
  constructor(
    readonly property: string,
    text: string,
  ) {
    super(`${property}: ${text}`);
    this.name = "Violation";
  }
}
