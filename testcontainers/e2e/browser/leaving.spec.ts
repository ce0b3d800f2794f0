import { readFileSync } from "node:fs";
import { request } from "node:http";
import { expect, type Page } from "@playwright/test";
import { Likes } from "likectl/server";
import config from "./playwright.config";
import { test as base, listen } from "./server";

const item = { type: "post", id: "/posts/ü" };
const attributes = `item-type="post" item-id="${item.id}"`;
const settings = {
  LIKECTL_HTTP_CORS_ORIGINS: "*",
  LIKECTL_IDS_USERS: "text",
  LIKECTL_IDS_ITEMS: "text",
  LIKECTL_COUNTERS: "{up: {id: 10, kind: set, group: vote}, down: {id: 11, kind: set, group: vote}}",
};

/** Keeps requests waiting while it is shut. */
class Gate {
  waiting: (() => void)[] | undefined;

  shut() {
    this.waiting = [];
  }

  open() {
    for (const resume of this.waiting ?? []) resume();
    this.waiting = undefined;
  }

  pass(): Promise<void> {
    return new Promise((resume) => (this.waiting ? this.waiting.push(resume) : resume()));
  }

  reached() {
    return expect.poll(() => this.waiting?.length).toBeGreaterThan(0);
  }
}

/** A site without Turbo or htmx, on which ann is signed in. Its post is only for followers, who are ann and bob. */
class Site {
  user = "ann";
  /** They hold the token route, the preflights of unlikes, and the responses to writes. */
  readonly gates = { token: new Gate(), preflight: new Gate(), response: new Gate() };
  /** The methods of the likes and unlikes that the server has answered. */
  readonly writes: string[] = [];

  constructor(
    readonly page: Page,
    readonly url: string,
    readonly likes: Likes,
  ) {}

  async open(tokenIn: "route" | "tag" = "route") {
    await this.likes.setItem(item, { owner: "cy", visibility: "followers" });
    for (const user of ["ann", "bob"]) await this.likes.follow(user, "cy");
    const api = await this.#proxy();
    const origin = await listen(async ({ url }, response) => {
      if (url === "/token") await this.gates.token.pass();
      const token = this.user && (await this.likes.signToken(this.user));
      if (url === "/token") return response.writeHead(token ? 200 : 401).end(token);
      response.setHeader("Content-Type", "text/html; charset=utf-8");
      if (url !== "/") return response.end("another page");
      const source = tokenIn === "tag" ? `data-token="${token}"` : `data-token-url="/token"`;
      const buttons = ["likes", "up", "down"].map(
        (name) => `<like-button id="${name}" counter="${name}" ${attributes}></like-button>`,
      );
      response.end(`<!doctype html><script src="${api}/like-button.js" ${source}></script>${buttons.join("")}
        <like-button id="public" item-type="post" item-id="public"></like-button>
        <like-views readonly ${attributes}>views</like-views>
        <script>onpageshow = (event) => { restored = event.persisted }</script>`);
    });
    await this.page.goto(origin);
    await this.shows("likes", "ariaDisabled", "false");
  }

  #proxy(): Promise<string> {
    return listen(async (incoming, response) => {
      const { method = "", headers, url: path = "" } = incoming;
      if (/^\/v1\/(ws|stream)/.test(path)) return response.writeHead(400).end(); // a stream may keep a page out of the cache
      if (headers["access-control-request-method"] === "DELETE") await this.gates.preflight.pass();
      const forwarded = request(this.url + path, { method, headers }, async (answer) => {
        if (path.startsWith("/v1/like") && method !== "OPTIONS") {
          this.writes.push(method);
          await this.gates.response.pass();
        }
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      incoming.pipe(forwarded.on("error", () => response.destroy()));
    });
  }

  /** Runs a script in the page. Playwright's own calls do not work in a restored one. */
  async run(expression: string): Promise<unknown> {
    const session = await this.page.context().newCDPSession(this.page);
    const answer = await session.send("Runtime.evaluate", { expression }).catch(() => undefined); // it is navigating
    return answer?.result.value;
  }

  until(expression: string, value: unknown) {
    return expect.poll(() => this.run(expression)).toBe(value);
  }

  shows(id: string, property: string, value: string) {
    return this.until(`window.${id}.shadowRoot.firstChild.${property}`, value);
  }

  async click(id = "likes") {
    await this.shows(id, "ariaDisabled", "false");
    await this.run(`window.${id}.shadowRoot.firstChild.click()`);
  }

  async leave() {
    await this.run(`location.href = "/other"`);
    await this.until("document.body.textContent", "another page");
  }

  async back() {
    await this.run("history.back()");
    await this.until("restored", true);
  }

  /** A headless browser never hides a page by itself. */
  hide(hidden = true) {
    return this.run(`Object.defineProperty(document, "hidden", { value: ${hidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  }

  /** Makes the page's token too old for reuse, and holds back the next. */
  async readForMinutes() {
    this.gates.token.shut();
    await this.run("{ const now = Date.now; Date.now = () => now() + 120_000 }");
  }

  async read(user: string) {
    const [read] = await this.likes.reactions(user, [item]);
    return read;
  }

  stores(user: string, ...counters: string[]) {
    return expect.poll(async () => (await this.read(user))?.mine.sort()).toEqual(counters);
  }
}

const test = base.extend<{ site: Site }>({
  site: async ({ page, serve }, use) => {
    const { url, data } = await serve([], settings);
    await use(new Site(page, url, new Likes({ url, secret: readFileSync(`${data}/secret`) })));
  },
});

test.use({
  launchOptions: { ...config.use?.launchOptions, ignoreDefaultArgs: ["--disable-back-forward-cache"] },
  screenshot: "off",
});

for (const tokenIn of ["route", "tag"] as const) {
  test(`a restored page with its token in a ${tokenIn} acts for the current user`, async ({ site }) => {
    await site.likes.like("ann", item);
    await site.open(tokenIn);
    await site.leave();
    site.user = "bob";
    await site.back();
    await site.click();
    await site.stores("bob", "likes");
    await site.stores("ann", "likes");

    await site.leave();
    site.user = "";
    await site.back();
    await site.click("public");
    await site.shows("public", "nextSibling.textContent", "Sign in first.");
    await site.shows("likes", "textContent", "");
    expect(site.writes).toEqual(["POST"]);
  });
}

for (const go of ["leave", "hide"] as const) {
  test(`${go}: a click and a view that wait for a token are stored`, async ({ site }) => {
    await site.open();
    await site.readForMinutes();
    await site.click();
    await site.run(`document.querySelector("like-views").readonly = false`);
    await site.gates.token.reached();
    await site[go]();
    await expect.poll(() => site.read("ann")).toMatchObject({ mine: ["likes"], counts: { views: 1 } });
  });

  test(`${go}: the clicks that wait for a response are stored`, async ({ site }) => {
    await site.likes.like("ann", item, "up");
    await site.open();
    site.gates.response.shut();
    await site.click();
    await site.stores("ann", "likes", "up");
    await site.click();
    await site.click("down");
    await site[go]();
    await site.stores("ann", "down");
    await expect.poll(() => site.writes.sort()).toEqual(["DELETE", "POST", "POST"]);
  });
}

test("an unlike that waits for its preflight does not undo a later like", async ({ site }) => {
  await site.likes.like("ann", item);
  await site.open();
  site.gates.preflight.shut();
  await site.click();
  await site.gates.preflight.reached();
  await site.click();
  await site.leave();
  await expect.poll(() => site.writes).toEqual(["POST"]);
  site.gates.preflight.open();
  await site.back();
  await site.click("up");
  await site.stores("ann", "likes", "up");
  await expect.poll(() => site.writes).toEqual(["POST", "POST"]);
});

test("an unlike in flight survives leaving, also after a swap", async ({ site }) => {
  for (const swap of ["", `document.dispatchEvent(new Event("htmx:beforeOnLoad"))`]) {
    await site.likes.like("ann", item);
    await site.open();
    site.gates.preflight.shut();
    await site.click();
    await site.gates.preflight.reached();
    await site.run(swap);
    await site.leave();
    site.gates.preflight.open();
    await site.stores("ann");
  }
});

test("a restored page does not repeat a click for the next user", async ({ site }) => {
  await site.open();
  await site.readForMinutes();
  await site.click();
  await site.leave();
  site.user = "bob";
  await site.back();
  site.gates.token.open();
  await site.click("up");
  await site.stores("bob", "up");
  await site.stores("ann", "likes");
});

test("a page that is shown again keeps the last click, and asks who is signed in", async ({ site }) => {
  await site.likes.like("ann", item, "up");
  await site.open();
  site.gates.response.shut();
  await site.click("down");
  await site.stores("ann", "down");
  await site.click("up");
  await site.hide();
  await site.stores("ann", "up");
  await site.hide(false);
  await site.click("down");
  site.gates.response.open();
  await site.stores("ann", "down");

  await site.hide();
  site.user = "bob";
  site.gates.token.shut();
  await site.hide(false);
  await site.click();
  await site.hide(); // ann's token must not stand in for the missing one
  site.gates.token.open();
  await site.stores("bob", "likes");
  await site.stores("ann", "down");
});

test("a click acts for the user who has signed in or out in another window", async ({ site }) => {
  await site.likes.like("ann", item, "up");
  await site.open();
  site.user = "bob";
  await site.click();
  await site.stores("bob", "likes");
  await site.stores("ann", "up");
  await site.shows("up", "ariaPressed", "false");

  site.user = "";
  await site.click("public");
  await site.shows("public", "nextSibling.textContent", "Sign in first.");
  await site.shows("likes", "textContent", "");

  site.user = "ann";
  await site.click("public");
  await site.shows("up", "ariaPressed", "true");
  await site.shows("public", "ariaPressed", "true");
  await site.shows("public", "nextSibling.textContent", "");
});

test("a window that gets the focus shows the current user's reactions", async ({ site }) => {
  await site.likes.like("bob", item);
  await site.open();
  site.user = "bob";
  await site.run(`dispatchEvent(new Event("focus"))`);
  await site.shows("likes", "ariaPressed", "true");
});
