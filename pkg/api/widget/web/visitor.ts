import { type Client, configure, type Token } from "../../../../sdk/src/index.js";
import { fetchMarkup, locateInline, PageToken, parse } from "./pagetoken.js";

export interface Settings {
  url?: string;
  token?: Token;
  tokenUrl?: string;
}

/** Marks a tag that was read. The snapshots behind the Back button keep it, so their old tokens are recognized. */
export const readMark = "data-likectl-read";

/** Turbo reloads the page when such a tag changes, so it is always current, and must be left as it is. */
export const isTracked = (tag: Element) => tag.matches("head [data-turbo-track=reload]");

const withoutQuery = (url: string) => url.replace(/[?#].*/, "");

/** An inline script that has waited for an async tag is no longer the current one. */
function isInline(token: Token): boolean {
  if (typeof token !== "string") return false;
  return document.currentScript !== null || locateInline(token) !== undefined;
}

/** Decides who clicks, in a document that outlives a sign-in: the latest script tag, or a call of `configure`. */
export class Visitor {
  readonly #source: string;
  /** Later tags cannot change it, or injected markup could have tokens sent elsewhere. */
  #url: string;
  #settings: Settings = {};
  #origin: "tag" | "script" = "tag";
  #client: Client | undefined;
  /** Undefined unless the token has come with the page's markup. */
  #pageToken: PageToken | undefined;
  readonly #read = new WeakSet<HTMLScriptElement>();

  constructor(source: string, url: string) {
    this.#source = withoutQuery(source);
    this.#url = url;
  }

  /** Takes the tag that loaded the script, which a loader may have removed already. */
  start(own: HTMLScriptElement | undefined) {
    this.readNewTags();
    if (this.#client) return;
    this.#follow(own?.dataset ?? {});
    if (own?.hasAttribute(readMark)) this.distrustToken();
  }

  /** Takes the settings of the page's own script. */
  configure(settings: Settings & { url: string }): Client {
    this.readNewTags(); // the tag before an inline script must not overrule it afterwards
    const restored = this.tags().some((tag) => !this.#read.has(tag));
    if (restored && isInline(settings.token) && this.#client) return this.#client;
    this.#url = settings.url;
    this.#origin = "script";
    return this.#apply(settings);
  }

  tags(page = document): HTMLScriptElement[] {
    return [...page.scripts].filter((tag) => withoutQuery(tag.src) === this.#source);
  }

  /** The document's tags, without those that a snapshot has restored. */
  currentTags(): HTMLScriptElement[] {
    return this.tags().filter((tag) => this.#read.has(tag));
  }

  readNewTags() {
    const isNew = (tag: HTMLScriptElement) => (isTracked(tag) ? !this.#read.has(tag) : !tag.hasAttribute(readMark));
    for (const tag of this.tags().filter(isNew)) {
      this.#read.add(tag);
      if (!isTracked(tag)) tag.setAttribute(readMark, "");
      this.#follow(tag.dataset);
    }
  }

  /** Follows the tag in a response, and reports whether there is one. */
  readResponse(html: string): boolean {
    const tag = this.#lastTagIn(html);
    if (tag) this.#follow(tag.dataset);
    return tag !== undefined;
  }

  /** Drops a tag's token, whose user may have signed out. When a token is needed, the page is fetched for its tag. */
  distrustToken() {
    const pageIsGone = typeof this.#settings.token === "string" && this.tags().length === 0;
    if (pageIsGone) this.#origin = "tag"; // a script's fixed token ends with the last page that has the tag
    if (this.#origin === "tag" && this.#settings.token) this.#apply(this.#settings); // clears that user's reactions
    this.recheckToken();
  }

  /** Like `distrustToken`, but the buttons keep their state, since most responses leave the user as it is. */
  recheckToken() {
    this.#pageToken?.forget();
  }

  /** Returns undefined for a token that the page's script has got by itself, and must replace by itself. */
  #inMarkup(token: Token): PageToken | undefined {
    if (!token || typeof token !== "string") return undefined;
    const findInline = locateInline(token);
    if (this.#origin === "script" && !findInline) return undefined;
    const pageToken = new PageToken(async (signal) => {
      const page = await fetchMarkup(this.tags().at(-1), signal);
      return findInline?.(page) ?? this.tags(page).at(-1)?.dataset.token;
    });
    pageToken.set(token);
    return pageToken;
  }

  #lastTagIn(html: string): HTMLScriptElement | undefined {
    if (!/<script/i.test(html)) return undefined;
    return this.tags(parse(html)).at(-1);
  }

  #follow({ token, tokenUrl }: DOMStringMap) {
    const before = this.#settings;
    const asksSession = this.#origin === "script" && (typeof before.token === "function" || Boolean(before.tokenUrl));
    if (asksSession && !token && !tokenUrl) return;
    this.#origin = "tag";
    const unchanged = token === before.token && !tokenUrl && !before.tokenUrl;
    if (unchanged && this.#client) this.#pageToken?.set(token);
    else this.#apply({ token, tokenUrl });
  }

  #apply(settings: Settings): Client {
    this.#settings = settings;
    this.#pageToken = this.#inMarkup(settings.token);
    const token = this.#pageToken?.get ?? settings.token;
    this.#client = configure({ ...settings, token, url: this.#url });
    return this.#client;
  }
}
