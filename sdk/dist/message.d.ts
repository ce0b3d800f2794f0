/** A message that does not float is only there for screen readers. */
export declare const messageStyle = "\n[part=status]:not([popover]) { position: fixed; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%) }\n[part=status][popover] { position: fixed; inset: 0 auto auto 0; z-index: 2147483647; box-sizing: border-box;\n  width: max-content; max-width: calc(100vw - 8px); margin: 0; padding: .3em .6em; font-size: max(14px, .875em);\n  line-height: 1.3; white-space: normal; color: #fff; background: #222; border: 1px solid #888; border-radius: .3em;\n  cursor: pointer }\n";
/**
 * A button's live region. It floats in the top layer, where no container clips it and it moves nothing, until the
 * visitor turns to something else.
 */
export declare class Message {
    #private;
    private readonly anchor;
    readonly element: HTMLSpanElement;
    constructor(anchor: Element & {
        onScreen: boolean;
    });
    show(text: string): void;
    dismiss(): void;
}
