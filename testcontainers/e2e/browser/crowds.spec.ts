// Many tabs, bad lines and busy items. Each click must count, for the elements and for the hooks.
import { readFileSync } from "node:fs";
import { type BrowserContext, expect, type Page } from "@playwright/test";
import { buildSync } from "esbuild";
import { Likes } from "likectl/server";
import { Line } from "./line";
import { packages } from "./project";
import { test as base, root, type Server, site } from "./server";

const post = { type: "post", id: "1" };
const counters = ["likes", "up", "down"];
const moods = Array.from({ length: 20 }, (_, i) => `mood${i}`);
const settings = {
  LIKECTL_HTTP_CORS_ORIGINS: "*",
  LIKECTL_ABUSE_VELOCITY_ITEM: "[{limit: 20, window: 1h}]",
  LIKECTL_COUNTERS: JSON.stringify({
    up: { id: 10, kind: "set", group: "vote" },
    down: { id: 11, kind: "set", group: "vote" },
    ...Object.fromEntries(moods.map((name, i) => [name, { id: 20 + i, kind: "set" }])),
  }),
};

const tag = (counter: string, id = post.id) =>
  `<like-button item-type="post" item-id="${id}" counter="${counter}" label="${counter}"></like-button>`;

/** A React page with the same buttons. */
function hooksPage(url: string, token: string): string {
  const contents = `import { createRoot } from "react-dom/client";
    import { configure } from "./sdk/dist/index.js";
    import { useReactions } from "./sdk/dist/react.js";
    configure(${JSON.stringify({ url, token })});
    const counters = ${JSON.stringify(counters)};
    function Post() {
      const [{ counts, mine, toggle }] = useReactions("post", ["1"], counters);
      return counters.map((name) =>
        <button key={name} aria-pressed={mine[name]} onClick={() => toggle(name)}>{name} {counts[name]}</button>);
    }
    createRoot(app).render(<Post />);`;
  const stdin = { contents, loader: "jsx", resolveDir: root } as const;
  const alias = { react: `${packages}/react`, "react-dom": `${packages}/react-dom` };
  const [script] = buildSync({ stdin, alias, jsx: "automatic", bundle: true, minify: true, write: false }).outputFiles;
  return `<div id="app"></div><script>${script?.text}</script>`;
}

/** A site whose visitor is user 7, and which reaches likectl through a line. */
class Site {
  #origin: Promise<string> | undefined;
  #html = "";

  constructor(
    readonly context: BrowserContext,
    readonly server: Server,
    readonly line: Line,
    readonly likes: Likes,
  ) {}

  async publish(kind: "elements" | "hooks", body = counters.map((name) => tag(name)).join("")) {
    const token = await this.likes.signToken("7");
    const script = `<script src="${this.line.url}/like-button.js" data-token="${token}"></script>`;
    this.#html = `<!doctype html>${kind === "hooks" ? hooksPage(this.line.url, token) : body + script}`;
  }

  async openTab(): Promise<Page> {
    this.#origin ??= site(() => this.#html);
    const page = await this.context.newPage();
    await page.goto(await this.#origin);
    await expect(page.getByRole("button", { name: /\d/ }).first()).toBeEnabled();
    return page;
  }

  stores(...mine: string[]) {
    return expect.poll(async () => (await this.likes.reactions("7", [post]))[0]?.mine.sort()).toEqual(mine);
  }

  streams(...kinds: string[]) {
    return expect.poll(() => this.line.streams).toEqual(kinds);
  }
}

const test = base.extend<{ site: Site }>({
  site: async ({ context, serve }, use) => {
    const server = await serve([], settings);
    const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
    await use(new Site(context, server, await new Line(server.url).listen(), likes));
  },
});

const button = (page: Page, counter: string) => page.getByRole("button", { name: counter });
const shows = (page: Page, counter: string, count: number) =>
  expect(button(page, counter)).toHaveAccessibleName(`${counter} ${count}`);
const clickAndWait = (page: Page, counter: string) =>
  Promise.all([page.waitForResponse(/v1\/like/), button(page, counter).click()]);

/** A headless browser never hides a page by itself. */
const hide = (page: Page, hidden: boolean) =>
  page.evaluate(`Object.defineProperty(document, "hidden", { value: ${hidden}, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"))`);

for (const kind of ["elements", "hooks"] as const) {
  test(`${kind}: eight tabs without WebSockets leave room for clicks, and all stay live`, async ({ site }) => {
    site.line.passesWebSockets = false;
    await site.publish(kind);
    const first = await site.openTab();
    let last = first;
    for (let i = 1; i < 8; i++) last = await site.openTab();
    await site.streams("stream", "stream", "stream");

    for (const counter of ["likes", "up", "likes", "down"]) await clickAndWait(last, counter);
    await site.stores("down");
    await site.likes.like("8", post);
    await shows(first, "likes", 1);
  });

  test(`${kind}: a hidden tab has no stream, and events give way to a WebSocket`, async ({ site }) => {
    site.line.passesWebSockets = false;
    await site.publish(kind);
    const page = await site.openTab();
    await site.streams("stream");
    site.line.passesWebSockets = true;
    await site.streams("ws");

    await hide(page, true);
    await site.streams();
    await site.likes.like("8", post);
    await hide(page, false);
    await shows(page, "likes", 1);
  });

  test(`${kind}: counts from a line that has died do not take clicks back`, async ({ site }) => {
    await site.likes.like("7", post, "down");
    await site.publish(kind);
    await site.context.clock.install();
    const tabs = [await site.openTab(), await site.openTab()] as const;
    await site.likes.like("8", post);
    for (const page of tabs) await shows(page, "likes", 1);
    site.line.silenceStreams();

    for (const [counter, likes] of [
      ["likes", 2],
      ["up", 2],
      ["likes", 1],
    ] as const) {
      await clickAndWait(tabs[0], counter);
      await shows(tabs[1], "likes", likes);
      await site.context.clock.runFor(5000); // the time for which live counts are ignored anyway
      for (const page of tabs) expect(await button(page, "likes").ariaSnapshot()).toContain(`likes ${likes}`);
    }
    for (const page of tabs) expect(await button(page, "down").ariaSnapshot()).toContain("down 0");
  });

  test(`${kind}: a request that was given up does not undo a later click`, async ({ site }) => {
    await site.publish(kind);
    await site.context.clock.install();
    const page = await site.openTab();

    const cases = [
      { first: "likes", later: "likes", stored: [] },
      { first: "up", later: "down", stored: ["down"] },
      { first: "down", later: "down", stored: ["down"] },
    ];
    for (const { first, later, stored } of cases) {
      const kept = { data: [], hungUp: false };
      site.line.keepNextWrite = kept;
      await button(page, first).click();
      await expect.poll(() => kept.data.length).toBeGreaterThan(0);
      await Promise.all([page.waitForResponse(/v1\/like/), page.clock.runFor(30_100)]); // its retry
      await clickAndWait(page, later);

      const resume = site.server.freeze();
      const { response } = await site.line.deliver(kept);
      await resume();
      expect(await response).toContain("503");
      await site.stores(...stored);
    }
  });

  test(`${kind}: a retry gives way to a later click, also in another tab`, async ({ site }) => {
    await site.publish(kind);
    const [one, two] = [await site.openTab(), await site.openTab()];

    // Each like is applied, but its response is lost once the visitor has clicked again.
    let clickedAgain: Promise<unknown> | undefined;
    await one.route("**/v1/like", async (route) => {
      await route.fetch();
      clickedAgain ??= button(one, "likes").click();
      await clickedAgain;
      await route.abort();
    });
    await Promise.all([one.waitForResponse(/v1\/like\?/), button(one, "likes").click()]);
    await site.stores();
    await one.unrouteAll();

    const kept = { data: [], hungUp: false };
    site.line.keepNextWrite = kept;
    await button(one, "up").click();
    await expect.poll(() => kept.data.length).toBeGreaterThan(0);
    await clickAndWait(two, "down");
    await expect(button(one, "down")).toHaveAttribute("aria-pressed", "true");
    expect(kept.hungUp).toBe(true);
    await site.stores("down");
  });
}

test("a paused server drops a write that is too old, although its connection is open", async ({ serve }) => {
  const brief = {
    LIKECTL_HTTP_REQUEST_TIMEOUT: "1s",
    LIKECTL_HTTP_MIN_VERSION_WAIT: "1s",
    LIKECTL_HTTP_MAX_WRITE_WAIT: "10ms",
  };
  const server = await serve([], brief);
  const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });

  setTimeout(server.freeze(), 3000);
  await expect(likes.like("7", post)).rejects.toMatchObject({ status: 503, code: "unavailable" });
  expect(await likes.reactions("7", [post])).toMatchObject([{ mine: [] }]);
});

test("only other users' likes use up an item's limit, and the button does not blame the visitor", async ({ site }) => {
  for (let i = 0; i < 25; i++) await site.likes.like("100", post);
  for (let user = 101; user < 120; user++) await site.likes.like(String(user), post);
  await site.publish("elements");
  const page = await site.openTab();

  await button(page, "likes").click();
  await expect(page.getByRole("status").first()).toHaveText("It is busy right now. Try again later.");
});

test("a page with twenty more counters works, and is live", async ({ site }) => {
  await site.publish("elements", tag("likes") + moods.map((name) => tag(name, "2")).join(""));
  const page = await site.openTab();

  await button(page, "likes").click();
  await site.stores("likes");
  await site.likes.like("8", { type: "post", id: "2" }, "mood19");
  await shows(page, "mood19", 1);
});

test("the items on screen are live on a page with over 500", async ({ site }) => {
  const rows = Array.from({ length: 700 }, (_, i) => `<p>${tag("likes", String(i + 1))}</p>`);
  await site.publish("elements", rows.join(""));
  const page = await site.openTab();

  for (const id of ["1", "100", "700"]) {
    const row = page.locator(`[item-id="${id}"] button`);
    await row.scrollIntoViewIfNeeded();
    await expect(row).toHaveAccessibleName("likes 0");
    await site.likes.like("8", { type: "post", id });
    await expect(row).toHaveAccessibleName("likes 1");
  }
});

test("numbers follow lang, and a tooltip has the exact count", async ({ site }) => {
  const nested = ["en", "de_DE", "no such language"].map((lang) => `<p lang="${lang}">${tag("likes")}</p>`);
  await site.publish("elements", `<html lang="de">${tag("likes")}${nested.join("")}`);
  await site.context.routeWebSocket(/./, () => {});
  await site.context.route("**/v1/reactions", async (route) => {
    const response = await route.fetch();
    const body = (await response.text()).replace(`"likes":0`, `"likes":1234567`);
    await route.fulfill({ response, body });
  });
  const page = await site.openTab();

  const counts = page.locator("[part=count]");
  await expect(counts).toHaveText(["1,2 Mio.", "1.2M", "1,2 Mio.", "1.2M"]);
  await expect(counts.first()).toHaveAttribute("title", "1.234.567");
  await expect(button(page, "likes").first()).toHaveAccessibleName("likes 1.234.567");
});
