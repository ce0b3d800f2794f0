import { type Item, keyOf, type LikeError } from "./protocol.js";

/** The ids, types and counters that the server has refused. They are left out, so that the rest of a page works. */
export class Mistakes {
  readonly #errors = new Map<string, LikeError>();

  of(item: Item, counter: string): LikeError | undefined {
    return (
      this.#errors.get(`counter ${counter}`) ??
      this.#errors.get(`type ${item.type}`) ??
      this.#errors.get(`item ${keyOf(item)}`)
    );
  }

  /** Records the entry of a request that an error names. If it names none, all the items are at fault. */
  add(error: LikeError, items: Item[], counters: string[]) {
    console.error("likectl:", error.message);
    const [, list, index, type] = /\b(items|counter_types)\[(\d+)\](\.item_type)?/.exec(error.message) ?? [];
    const [item, counter] = [items[Number(index)], counters[Number(index)]];
    if (list === "counter_types" && counter !== undefined) this.#errors.set(`counter ${counter}`, error);
    else if (item && type) this.#errors.set(`type ${item.type}`, error);
    else for (const one of item ? [item] : items) this.#errors.set(`item ${keyOf(one)}`, error);
  }
}
