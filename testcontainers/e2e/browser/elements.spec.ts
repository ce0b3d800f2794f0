import { writeFileSync } from "node:fs";
import { request } from "node:http";
import { expect, type Page } from "@playwright/test";
import { test as base, likectl, listen, site } from "./server";

interface Api {
  script: string;
  token(...flags: string[]): Promise<string>;
  /** Likes a post as a new user. */
  like(id: number): Promise<void>;
  /** Opens a page of another origin, which collects the codes of `like-error` in `errors`. */
  open(html: string): Promise<unknown>;
}

const test = base.extend<{ api: Api }>({
  api: async ({ page, serve }, use, info) => {
    const counters = `{"❤️": {id: 10, kind: set}, up: {id: 11, kind: set, group: vote, weight: 1},
      down: {id: 12, kind: set, group: vote, weight: -1}}`;
    writeFileSync(info.outputPath("likectl.yaml"), `embedded: true\ncounters: ${counters}`);
    const server = await serve(["-c", info.outputPath("likectl.yaml")], {
      LIKECTL_HTTP_CORS_ORIGINS: "*",
      LIKECTL_AUTH_LEEWAY: "1ms",
      LIKECTL_LIVE_INTERVAL: "100ms",
      LIKECTL_IDS_USERS: "text",
    });
    const token = (...flags: string[]) => likectl("token", "--user", "7", "--data", server.data, ...flags);
    const headers = { Authorization: `Bearer ${await token("--scope", "service")}` };
    const head = `<!doctype html><script>errors = []; addEventListener("like-error", (e) => errors.push(e.detail.code))</script>`;
    await use({
      script: `${server.url}/like-button.js`,
      token,
      like: async (id) => {
        const data = { item_type: "post", item_id: id, user_id: crypto.randomUUID() };
        await expect(await page.request.post(`${server.url}/v1/like`, { headers, data })).toBeOK();
      },
      open: async (html) => page.goto(await site(() => head + html)),
    });
  },
});

const tag = (id: number | string, more = "") =>
  `<like-button ${more} item-type="post" item-id="${id}">\n</like-button>`;
const last = (page: Page) => page.getByRole("button").last();
const shows = (page: Page, count: number, name = "Like") => expect(last(page)).toHaveAccessibleName(`${name} ${count}`);

test("every way of loading the script works", async ({ page, api }) => {
  const token = await api.token();
  const configure = `likectl.configure({ token: "${token}" })`;
  const ways = [
    `<script src="${api.script}"></script><script>${configure}</script>`,
    `<script src="${api.script}" defer></script><script type="module">${configure}</script>`,
    `<script src="${api.script}" type="module" data-token="${token}"></script>`,
    `<script type="module">import "${api.script}"; ${configure}</script>`,
  ];
  for (const [i, scripts] of ways.entries()) {
    const early = `<script>Object.assign(b, { itemId: ${i + 1}, counter: "Saves", label: undefined })</script>`;
    await api.open(tag(99, `id="b" label="Old"`) + early + scripts);
    await expect(page.locator("svg")).toBeVisible();
    const [response] = await Promise.all([page.waitForResponse("**/v1/like"), last(page).click()]);
    expect(response.request().postDataJSON()).toEqual({ item_type: "post", item_id: `${i + 1}`, counter: "saves" });
    expect(response.status()).toBe(200);
    await shows(page, 1, "Saves");
  }
  await page.evaluate(`b.firstChild.data = "Save"`);
  await expect(page.locator("svg")).toBeHidden();
});

test("an expired token leaves live public counts, until there is a new one", async ({ page, api }) => {
  const token = await api.token("--ttl", "2s");
  await api.open(`${tag(1)}<script src="${api.script}" data-token="${token}"></script>`);
  for (const count of [1, 2]) {
    if (count === 2) await page.reload(); // now it has expired before the page loads
    await expect.poll(() => page.evaluate("errors")).toEqual(["token_expired"]);
    await api.like(1);
    await shows(page, count);
  }

  const refused = page.waitForResponse("**/v1/stream");
  await page.evaluate(`token = "${token}"; void likectl.configure({ token: () => token })`);
  await last(page).click();
  await expect(page.getByRole("status")).toHaveText("Sign in first.");
  await refused;
  await api.like(1);
  await shows(page, 3);
  await page.evaluate(`token = "${await api.token()}"`);
  await expect(page.getByRole("status")).toBeEmpty();
});

test("a mistake disables only its own button", async ({ page, api }) => {
  const wrong = [tag(1, `id="b" counter="lieks"`), tag(2, `item-type="psot"`), tag("x"), tag(`${Promise.resolve(1)}`)];
  await api.open(`${wrong.join("")}${tag(1)}<script src="${api.script}"></script>`);
  await shows(page, 0);
  for (const [i, reason] of [/lieks/, /psot/, /item_id/, /add await/].entries()) {
    await expect(page.getByRole("button").nth(i)).toBeDisabled();
    await expect(page.getByRole("status").nth(i)).toHaveAttribute("title", reason);
  }
  expect(await page.evaluate("errors")).toEqual(wrong.map(() => "invalid"));
  await api.like(1);
  await shows(page, 1);
  await page.getByRole("button").first().click({ force: true });
  await expect(page.getByRole("status").first()).toHaveText("This button is not set up correctly.");
  await page.evaluate(`b.counter = "likes"`);
  await expect(page.getByRole("button").first()).toBeEnabled();
  await expect(page.getByRole("status").first()).toBeEmpty();
});

test("an unreachable server is reported once", async ({ page, api }) => {
  let reads = 0;
  await page.route("**/v1/reactions", (route) => (++reads <= 4 ? route.abort() : route.continue()));
  await api.open(`${tag(1)}<script src="${api.script}"></script>`);
  await shows(page, 0);
  expect(await page.evaluate("errors")).toEqual(["network"]);
});

test("a virtual list keeps one WebSocket, and uses events without any", async ({ page, api }) => {
  let sockets = 0;
  page.on("websocket", () => sockets++);
  const scrollTo = async (id: number) => {
    await Promise.all([page.waitForResponse("**/v1/reactions"), page.evaluate(`list.innerHTML = \`${tag(id)}\``)]);
  };
  const isLive = async (id: number) => {
    await shows(page, 0);
    await api.like(id);
    await shows(page, 1);
  };
  await api.open(`<div id="list"></div><script src="${api.script}"></script>`);
  for (let id = 1; id <= 40; id++) await scrollTo(id);
  await isLive(40);
  expect(sockets).toBe(1);

  await page.routeWebSocket("**/v1/ws", (socket) => socket.close());
  await page.reload();
  for (const id of [41, 42]) {
    await scrollTo(id);
    await isLive(id);
  }
});

test("a view counts once, when its element comes on screen", async ({ page, api }) => {
  const views = (id: number, more = "") => `<like-views ${more} item-type="post" item-id="${id}"></like-views>`;
  const gap = `<div style="height: 200vh"></div>`;
  await api.open(`${views(1)}${views(1)}${views(2, "readonly")}${gap}${views(3)}<script src="${api.script}"></script>`);
  const counts = page.locator("[part=count]");
  await expect(counts).toHaveText(["1", "1", "0", "0"]);
  await counts.last().scrollIntoViewIfNeeded();
  await expect(counts).toHaveText(["1", "1", "0", "1"]);
});

test("both spellings of an emoji show its count and state", async ({ page, api }) => {
  await api.open(`<script src="${api.script}" data-token="${await api.token()}"></script>
    ${tag(1, `counter="\u2764"`)}${tag(1, `counter="\u2764\ufe0f"`)}`);
  await shows(page, 0, "❤️");
  await Promise.all([page.waitForResponse("**/v1/like"), last(page).click()]);
  await page.reload();
  await expect(page.getByRole("button", { name: /^\u2764\ufe0f? 1$/, pressed: true })).toHaveCount(2);
});

test("without a label, the content or the counter names a button", async ({ page, api }) => {
  const button = (more: string, content: string) => tag(1, more).replace("\n", content);
  await api.open(`<script src="${api.script}"></script>${button(`counter="up"`, "▲")}${button(`counter="down"`, "▼")}
    ${button(`counter="saves"`, "Keep")}${button("", "👍")}${button(`label="Applaud"`, "Clap")}`);
  for (const [i, name] of ["up", "down", "Keep", "Like", "Applaud"].entries()) {
    await expect(page.getByRole("button").nth(i)).toHaveAccessibleName(`${name} 0`);
  }
});

test("a pressed vote stands out with forced colours", async ({ page, api }) => {
  await page.emulateMedia({ forcedColors: "active" });
  await api.open(`<script src="${api.script}" data-token="${await api.token()}"></script>${tag(1, `counter="up"`)}`);
  const released = await last(page).evaluate((button) => getComputedStyle(button).backgroundColor);
  await last(page).click();
  await expect(last(page)).not.toHaveCSS("background-color", released);
});

test("a page works where CORS refuses the header Prefer", async ({ page, api }) => {
  const gateway = await listen((incoming, response) => {
    const { method, headers, url = "" } = incoming;
    const forwarded = request(new URL(url, api.script), { method, headers }, (answer) => {
      const allowed = { "access-control-allow-headers": "authorization,content-type,like-min-version" };
      answer.pipe(response.writeHead(answer.statusCode ?? 502, { ...answer.headers, ...allowed }));
    });
    incoming.pipe(forwarded).on("error", () => response.destroy());
  });
  await api.like(1);
  await api.open(
    `${tag(1)}<script src="${api.script}" data-url="${gateway}" data-token="${await api.token()}"></script>`,
  );
  await shows(page, 1);
  expect(await page.evaluate("errors")).toEqual([]);
});

test("a score can be negative, and includes a vote before the server responds", async ({ page, api }) => {
  await api.open(`<script src="${api.script}" data-token="${await api.token()}"></script>
    <like-views item-type="post" item-id="1" counter="vote"></like-views>${tag(1, `counter="up"`)}${tag(1, `counter="down"`)}`);
  const score = page.locator("like-views [part=count]");
  await Promise.all([page.waitForResponse("**/v1/like"), last(page).click()]);
  await page.reload();
  await expect(score).toHaveText("-1");
  await page.route("**/v1/like", () => {});
  await page.getByRole("button").first().click();
  await expect(score).toHaveText("1");
  expect(await page.evaluate("errors")).toEqual([]);
});
