/** Moves a fixed element to the nearest place where it covers no control. Without one, it covers as little as it can. */
export declare function placeNear(element: HTMLElement, anchor: Element): void;
