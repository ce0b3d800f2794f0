/** How many reads may lack a click from an outage, while the server applies the writes that it has spooled. */
const patience = 6;

/** The visitor's own reactions to one item, as far as the server has confirmed them. */
export class Mine {
  #on = new Set<string>();
  /** Set while the server cannot read the reactions. It has the clicks that the server has accepted meanwhile. */
  #clicks: Map<string, boolean> | undefined;
  #readsBehind = 0;

  get complete(): boolean {
    return this.#clicks === undefined;
  }

  /** Whether the visitor has set a counter; undefined if that is unknown. */
  get(counter: string): boolean | undefined {
    if (this.#on.has(counter)) return true;
    return this.#clicks ? this.#clicks.get(counter) : false;
  }

  confirm(counter: string, on: boolean) {
    this.#clicks?.set(counter, on);
    if (on) this.#on.add(counter);
    else this.#on.delete(counter);
  }

  /** Takes the result of a read. */
  read(counters: string[] | "unknown") {
    if (counters === "unknown") {
      this.#clicks ??= new Map();
      return;
    }
    const behind = [...(this.#clicks ?? [])].some(([counter, on]) => counters.includes(counter) !== on);
    if (behind && this.#readsBehind < patience) {
      this.#readsBehind++;
      return;
    }
    this.#on = new Set(counters);
    this.#clicks = undefined;
    this.#readsBehind = 0;
  }
}
