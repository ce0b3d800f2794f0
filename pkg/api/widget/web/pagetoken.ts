import { withTimeout } from "../../../../sdk/src/runtime.js";

/** A token that the backend has written into the page. Once its user may have changed, it is read again when needed. */
export class PageToken {
  readonly #reread: (signal: AbortSignal) => Promise<string | undefined>;
  #value: Promise<string | undefined> | undefined;

  constructor(reread: (signal: AbortSignal) => Promise<string | undefined>) {
    this.#reread = reread;
  }

  set(token: string | undefined) {
    this.#value = Promise.resolve(token);
  }

  forget() {
    this.#value = undefined;
  }

  readonly get = (): Promise<string | undefined> => {
    this.#value ??= withTimeout(this.#reread).catch((cause) => {
      this.forget();
      throw cause;
    });
    return this.#value;
  };
}

export const parse = (html: string) => new DOMParser().parseFromString(html, "text/html");

/** Fetches the markup that a tag has come with: the page, or a part that the page loads by itself. */
export async function fetchMarkup(tag: Element | undefined, signal: AbortSignal): Promise<Document> {
  const part = tag?.closest("turbo-frame[src], [hx-get][hx-trigger~=load]");
  const url = part?.getAttribute("src") ?? part?.getAttribute("hx-get") ?? location.href;
  const headers = { Accept: "text/html" };
  const response = await fetch(url, { cache: "no-store", redirect: "manual", headers, signal });
  if (response.status >= 500) throw new Error(`${url} answered ${response.status}`);
  return parse(await response.text());
}

/** The inline scripts that use likectl. Data blocks are left out, since they may hold users' text. */
function inlineCode(page: Document): string {
  const code = [...page.scripts].filter(({ type }) => /^$|module|javascript/.test(type)).map(({ text }) => text);
  return code.filter((text) => /likectl|like-button/.test(text)).join("\n");
}

/** If an inline script has the token, returns a function that finds its successor in a newer copy of the page. */
export function locateInline(token: string): ((page: Document) => string | undefined) | undefined {
  const code = inlineCode(document);
  const at = code.indexOf(token);
  const label = code.slice(0, at).match(/\b\w+\W+$/)?.[0]; // such as `token: "`
  if (at < 0 || !label) return undefined;
  const occurrence = code.slice(0, at).split(label).length - 1;
  return (page) => {
    const rest = inlineCode(page).split(label)[occurrence];
    return rest?.match(/^[\w-]+\.[\w-]+\.[\w-]+/)?.[0];
  };
}
