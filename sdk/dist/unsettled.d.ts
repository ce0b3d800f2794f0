import { type Item } from "./protocol.js";
export declare const unsettledKeys: () => Set<string>;
export declare function markUnsettled(item: Item): void;
