import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, type Page } from "@playwright/test";
import { Likes } from "likectl/server";
import { test as base, freeAddress, image, likectl, type Server, site } from "./server";

const file = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const run = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: "utf8" }).trim();

interface Fixtures {
  redis: { address: string; kill(): void };
  /** Starts a Prometheus that scrapes a server, and returns a function that queries it. */
  prometheus: (server: Server) => Promise<(query: string) => Promise<number[]>>;
}

const test = base.extend<Fixtures>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern
  redis: async ({}, use) => {
    const address = await freeAddress();
    const redis = image("redis:7");
    const id = run("docker", "run", "-d", "-p", `${address}:6379`, redis, "redis-server", "--protected-mode", "no");
    try {
      await expect(() => expect(run("docker", "exec", id, "redis-cli", "ping")).toBe("PONG")).toPass();
      await use({ address, kill: () => run("docker", "kill", id) });
    } finally {
      run("docker", "rm", "-fv", id);
    }
  },
  // biome-ignore lint/correctness/noEmptyPattern: as above
  prometheus: async ({}, use, info) => {
    let stop = () => true;
    await use(async (server) => {
      const [address, cwd] = [await freeAddress(), info.outputPath("prometheus")];
      const job = {
        job_name: "likectl",
        scrape_interval: "1s",
        static_configs: [{ targets: [server.admin.slice(7)] }],
      };
      mkdirSync(cwd);
      writeFileSync(`${cwd}/config.yml`, JSON.stringify({ scrape_configs: [job] }));
      const flags = ["--config.file=config.yml", "--storage.tsdb.path=data", `--web.listen-address=${address}`];
      const child = spawn(run(file("../../scripts/tools.sh"), "prometheus"), flags, { cwd, stdio: "ignore" });
      stop = () => child.kill("SIGKILL");
      return async (query) => {
        const body = await (await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`)).json();
        expect(body.status, `${query}: ${body.error}`).toBe("success");
        return body.data.result.map((series: { value: [number, string] }) => Number(series.value[1]));
      };
    });
    stop();
  },
});

test.use({ viewport: { width: 1440, height: 820 } });

const grafanaPanels = (): { title: string; targets: { expr: string }[] }[] =>
  JSON.parse(readFileSync(file("../../../configs/grafana/likectl.json"), "utf8")).panels;
const online = (server: Server) => ["--admin", server.admin, "--data", server.data];
const card = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const adminToken = (server: Server) => likectl("token", "--scope", "admin", "--data", server.data);

/** Runs `likectl bench` and returns how many requests it sent. A busy machine may make the run invalid. */
async function bench(server: Server, workload: string, rate: number): Promise<number> {
  const flags = `--workload ${workload} --rate ${rate} --duration 1s --warmup 0s --connections 8 --items 500 --no-check`;
  const output = await likectl(
    "bench",
    "run",
    "--url",
    server.url,
    ...online(server),
    ...flags.split(" "),
    "-o",
    "json",
  )
    // Exit code 3 still prints the result.
    .catch((error) => (error.code === 3 ? error.stdout : Promise.reject(error)));
  const { sent } = JSON.parse(output).kinds[0];
  expect(sent).toBeGreaterThan(0);
  return sent;
}

/** Returns the areas under a panel's lines. */
async function totals(page: Page, panel: string): Promise<number[]> {
  const text = await card(page, panel).getByText("total").innerText();
  return text.split(", ").map((part) => Number(part.replace(/\D/g, "")));
}

/** Waits until a panel's totals add up to a number, within 1 %. */
async function expectTotal(page: Page, panel: string, sent: number): Promise<void> {
  const shown = async () => (await totals(page, panel)).reduce((sum, n) => sum + n);
  await expect.poll(async () => Math.abs((await shown()) - sent)).toBeLessThanOrEqual(1 + sent / 100);
}

test("the figures are those of the bench, also with Redis killed", async ({ page, serve, redis }, info) => {
  const server = await serve(["--tier", "2", "--embedded"], { LIKECTL_REDIS_ADDRS: redis.address });
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("request", (request) => request.url().startsWith(server.admin) || faults.push(request.url()));
  page.on("console", (message) => message.text().includes("Content Security Policy") && faults.push(message.text()));
  await page.goto(`${server.admin}/dashboard`);
  await expect(page.getByRole("status")).toContainText("All is well");
  await expect(page.locator("canvas")).toHaveCount(12);
  await expect(page.locator("body")).not.toContainText("substitute"); // this Redis is real

  const [likes, reads] = await Promise.all([bench(server, "write", 300), bench(server, "counts", 100)]);
  await expect(card(page, "Busiest items")).toContainText("only to administrators");
  await page.getByLabel("Admin token").fill(await adminToken(server));
  await expect(card(page, "Busiest items")).toContainText(/post:\d+/);
  await expectTotal(page, "Likes", likes);
  await expectTotal(page, "Reads", reads + 2); // each bench also reads /openapi.json
  await page.screenshot({ path: info.outputPath("healthy.png") });

  redis.kill();
  const [moreLikes, moreReads] = await Promise.all([bench(server, "write", 300), bench(server, "counts", 100)]);
  await expect(page.getByRole("status")).toContainText("redis is down");
  await expect(page.getByRole("status")).toContainText(`likectl doctor --data '${server.data}'`);
  await expect(card(page, "Backends").getByRole("row", { name: "redis" })).toContainText("down");
  await expectTotal(page, "Likes", likes + moreLikes);
  await expectTotal(page, "Reads", reads + moreReads + 4);
  await page.screenshot({ path: info.outputPath("redis-down.png") });

  server.process.kill("SIGKILL");
  await expect(page.getByRole("status")).toContainText("The server does not respond");
  expect(faults).toEqual([]);
});

/** Likes a post as each of the users from 1 to n. */
async function likeOften(server: Server, id: string, n: number): Promise<void> {
  const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
  await likes.setLikes(Array.from({ length: n }, (_, i) => ({ user: `${1 + i}`, item: { type: "post", id } })));
}

test("the button's reads, likes and unlikes are in the figures", async ({ page, serve, prometheus }) => {
  const server = await serve(["--demo"], { LIKECTL_HTTP_CORS_ORIGINS: "*" });
  const query = await prometheus(server);
  const token = await likectl("token", "--user", "7", "--data", server.data);
  const html = `<script src="${server.url}/like-button.js" data-token="${token}"></script>
    <like-button item-type="post" item-id="1"></like-button>
    <like-button item-type="post" item-id="1" counter="demo-up" label="Up"></like-button>`;

  const visitor = await page.context().newPage();
  const sent: string[] = [];
  visitor.on("response", (r) => r.url().startsWith(server.url) && sent.push(new URL(r.url()).pathname));
  visitor.on("websocket", (socket) => sent.push(socket.url()));
  await visitor.goto(await site(() => html));
  for (const name of ["Like", "Like", "Like", "Like", "Like", "Up"]) {
    await Promise.all([visitor.waitForResponse(/v1\/like/), visitor.getByRole("button", { name }).click()]);
  }
  await visitor.close();
  const reads = sent.filter((path) => path !== "/v1/like").length;
  expect(sent).toContain("/v1/reactions");

  await page.goto(`${server.admin}/dashboard`);
  await expect.poll(() => totals(page, "Likes")).toEqual([4, 2]);
  await expect.poll(() => totals(page, "Reads")).toEqual([reads]);

  // The selectors of Grafana and the alerts choose the same requests.
  const selectors = (text: string) => text.match(/likectl_\w+(_count|_total)\{[^}]*\}/g) ?? [];
  const sum = async (selector = "") => (await query(`sum(${selector.replace(/\$job|\$instance/g, ".+")})`))[0];
  const inPanel = (name: string) =>
    grafanaPanels().flatMap(({ title, targets }) => (title === name ? targets.flatMap((t) => selectors(t.expr)) : []));
  const rules = readFileSync(file("../../../configs/alerts/likectl.rules.yml"), "utf8");
  const inAlert = (name: string) => selectors(rules.slice(rules.indexOf(`alert: ${name}`)))[0];
  const chosen = [...inPanel("Likes"), ...inPanel("Reads"), inAlert("HighReadLatency"), inAlert("HighWriteLatency")];
  await expect(async () => expect(await Promise.all(chosen.map(sum))).toEqual([4, 2, reads, reads, 6])).toPass();
});

test("the lists of items can be used by keyboard under traffic", async ({ page, serve }, info) => {
  const server = await serve([], { LIKECTL_TOP_ENABLED: "true" });
  await likeOften(server, "1", 30);
  await likeOften(server, "2", 20);
  await page.goto(`${server.admin}/dashboard#token=${await adminToken(server)}`);
  const [busiest, mostLiked] = [card(page, "Busiest items"), card(page, "Most liked items")];
  await expect(mostLiked.locator("td")).toHaveText(["post:1", "30", "post:2", "20"]);

  await page.getByRole("button", { name: "Look up" }).focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  const second = busiest.getByRole("row", { name: "post:2" });
  await expect(second.getByRole("link")).toBeFocused();

  await likeOften(server, "3", 500);
  await likeOften(server, "2", 100);
  await expect(mostLiked.getByRole("link")).toHaveText(["post:3", "post:2", "post:1"]);
  await expect(second.getByRole("cell").nth(1)).toHaveText("100");
  await expect(second.getByRole("link")).toBeFocused();
  await expect(busiest).toContainText("Rows keep their places");
  await expect(mostLiked).not.toContainText("Rows keep their places");

  await page.keyboard.press("Enter");
  await expect(card(page, "Look-up")).toBeFocused();
  await expect(busiest.getByRole("link").first()).toHaveText("post:3");
  await expect(card(page, "Counts").getByRole("row", { name: "likes 100" })).toBeVisible();
  await page.keyboard.press("Tab");
  await likeOften(server, "2", 101);
  await expect(card(page, "Counts").getByRole("row", { name: "likes 101" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Close" })).toBeFocused();
  await page.screenshot({ path: info.outputPath("lists.png"), fullPage: true });

  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    expect(await page.evaluate(faintTexts), colorScheme).toEqual([]);
  }
});

test("the keyboard keeps a place when a token is pasted or a look-up is closed", async ({ page, serve }) => {
  const server = await serve();
  const found = card(page, "Look-up");
  const token = found.getByLabel("Token for the look-up");
  await page.goto(`${server.admin}/dashboard#item=post:9`);

  await token.fill("not.an.admin");
  await expect(found).toContainText("is not an admin token");
  await expect(token).toBeFocused();

  await token.fill("“quoted”");
  await page.getByRole("button", { name: "Look up" }).click();
  await expect(found).toContainText("is not an admin token");

  await token.fill(await adminToken(server));
  await expect(found).toContainText(`"9" has no reactions`);
  await expect(found).toBeFocused();

  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await expect(page.getByLabel("Id to look up")).toBeFocused();

  await page.evaluate("sessionStorage.clear()");
  await page.getByLabel("Admin token").fill(await adminToken(server));
  await expect(page.locator("#hot")).toBeFocused();
});

/** Runs in the page, and returns its texts that have a contrast below 4.5 to 1. */
function faintTexts(): string[] {
  const canvas = new OffscreenCanvas(1, 1).getContext("2d") as OffscreenCanvasRenderingContext2D;
  const luminance = (color: string) => {
    canvas.fillStyle = color;
    canvas.fillRect(0, 0, 1, 1);
    const [r = 0, g = 0, b = 0] = [...canvas.getImageData(0, 0, 1, 1).data].map(
      (c) => ((c / 255 + 0.055) / 1.055) ** 2.4,
    );
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  };
  const background = (e: Element): string => {
    const color = getComputedStyle(e).backgroundColor;
    return color === "rgba(0, 0, 0, 0)" && e.parentElement ? background(e.parentElement) : color;
  };
  const hasText = (e: Element) => [...e.childNodes].some((node) => node instanceof Text && node.data.trim());
  const isFaint = (e: Element) => {
    const pair = [luminance(getComputedStyle(e).color), luminance(background(e))];
    return Math.max(...pair) / Math.min(...pair) < 4.5;
  };
  const texts = [...document.body.querySelectorAll("*")].filter((e) => e.checkVisibility() && hasText(e));
  return texts.filter(isFaint).map((e) => e.textContent);
}

test("a look-up keeps its own time through an outage, and recovers", async ({ page, serve }) => {
  const server = await serve();
  await likeOften(server, "1", 3);
  const found = card(page, "Look-up");
  await page.goto(`${server.admin}/dashboard`);
  await page.getByLabel("Id to look up").fill("  post:1 ");
  await page.keyboard.press("Enter");
  await expect(found).toContainText(`likectl token --scope admin --data '${server.data}'`);
  await found.getByLabel("Token for the look-up").fill(await adminToken(server));
  await expect(found.getByRole("row", { name: "likes 3" })).toBeVisible();

  // A stall does not delay the next refresh.
  const resume = server.freeze();
  await expect(page.getByRole("status")).toContainText("The server does not respond");
  await Promise.all([page.waitForResponse("**/item"), resume()]);
  await page.waitForResponse("**/item", { timeout: 15_000 });

  const restart = await server.kill();
  await expect(found).toContainText("Not available: the server does not respond");
  await expect(card(page, "Counts")).not.toHaveCSS("opacity", "1");
  const time = await found.getByText("As of").innerText();
  await page.waitForEvent("requestfailed", (request) => request.url().endsWith("/item"));
  await expect(found.getByText("As of")).toHaveText(time);

  await restart();
  await likeOften(server, "1", 4);
  await expect(found.getByRole("row", { name: "likes 4" })).toBeVisible();
  await expect(card(page, "Counts")).toHaveCSS("opacity", "1");
});

test("the look-up finds an item and a user, and shows their ids as text", async ({ page, serve }, info) => {
  const server = await serve([], { LIKECTL_IDS_USERS: "text", LIKECTL_IDS_ITEMS: "text", LIKECTL_TOP_ENABLED: "true" });
  const [item, user] = ["<script>alert(1)</script>", "<img src=x onerror=alert(2)>"];
  const ago = (days: number) => new Date(Date.now() - days * 86_400_000).toISOString();
  const [earlier, later] = [ago(9), ago(2)];
  const long = `auth0|${"5f7c8ec7-".repeat(9)}`;
  const rows = [user, "bob", long].map((who) => `${who},${item},${who === long ? earlier : later},likes`);
  rows.push(`bob,${item},${later},saves`);
  for (const [kind, text] of Object.entries({
    likes: `user_id,item_id,liked_at,counter\n${rows.join("\n")}`,
    items: `item_id,owner_id,visibility\n${item},<b>ann</b>,private`,
  })) {
    writeFileSync(info.outputPath("rows.csv"), text);
    await likectl("import", info.outputPath("rows.csv"), "--kind", kind, "--item-type", "post", ...online(server));
  }
  const found = card(page, "Look-up");
  const title = found.getByRole("heading", { level: 2 });
  const lookUp = async (kind: string, id: string) => {
    await page.getByLabel("Item or user").selectOption(kind);
    await page.getByLabel("Id to look up").fill(id);
    await page.getByRole("button", { name: "Look up" }).click();
  };
  await page.goto(`${server.admin}/dashboard`);
  await lookUp("item", `post:${item}`);
  await expect(found).toContainText("Only administrators can look up ids. Paste");
  const token = found.getByLabel("Token for the look-up");
  await token.fill(await likectl("token", "--user", "1", "--scope", "service", "--data", server.data));
  await expect(found).toContainText("is not an admin token");
  await token.fill(await adminToken(server));
  await expect(found).toContainText("private · live · owner <b>ann</b>The counts match the stored reactions.");

  await lookUp("item", item);
  await expect(found).toContainText(`"${item}" is not an item`);
  await page.goBack();
  await expect(title).toHaveText(`post:${item}`);
  await expect(found.getByRole("row", { name: "likes 3", exact: true })).toBeVisible();
  await expect(found.locator("script, img, a b")).toHaveCount(0);
  await expect(async () => {
    await lookUp("item", `post:${item}`); // the history follows the feed
    await expect(found.getByRole("figure").or(found.getByText("No history"))).toBeVisible();
    expect(await found.getByTitle(/: [12]$/).count()).toBe(2);
  }).toPass();
  await expect(found.getByRole("img")).toHaveCount(30);
  await expect(found.getByTitle(`${later.slice(0, 10)}: 2`)).toHaveCSS("--share", "100%");
  await expect(found.getByTitle(`${earlier.slice(0, 10)}: 1`)).toHaveCSS("--share", "50%");
  await expect(found.getByTitle(/: 0$/).first()).toHaveCSS("background-image", /0%, rgba\(0, 0, 0, 0\) 0px/);

  // The URL holds the item and the chart's counter.
  await found.getByLabel("Counter", { exact: true }).selectOption("saves");
  await expect(async () => {
    await page.reload();
    await expect(found.getByLabel("Counter", { exact: true })).toHaveValue("saves");
    expect(await card(page, "Per day (UTC)").innerText()).toContain("1 in 30 days");
  }).toPass();
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 820 });
    await page.screenshot({ path: info.outputPath(`item-${width}.png`) });
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(width);
    const height = async (name: string) => (await found.getByRole("link", { name }).first().boundingBox())?.height;
    expect(await height(long), "a long id stays on one line").toBe(await height("bob"));
  }

  await found.getByRole("link", { name: user }).click();
  await expect(title).toHaveText(`User ${user}`);
  await expect(card(page, "Latest reactions").getByRole("link")).toHaveText(`post:${item}`);
  await expect(found.locator("script, img, b")).toHaveCount(0);
  await lookUp("user", "<b>ann</b>");
  await expect(found.getByRole("row", { name: "likes 0 3", exact: true })).toBeVisible();
  await page.getByLabel("Id to look up").clear();
  await expect(found).toBeHidden();

  const other = await page.context().newPage();
  await other.goto(`${server.admin}/dashboard#user=bob&token=${await adminToken(server)}`);
  await expect(other.getByRole("heading", { name: "User bob" })).toBeVisible();
  expect(other.url()).toBe(`${server.admin}/dashboard#user=bob`);
  await other.getByRole("link", { name: "Close" }).click();
  await expect(card(other, "Look-up")).toBeHidden();
});

test("a migration is shown, and adds the new tier's tiles", async ({ page, serve }) => {
  const server = await serve();
  await likectl("migrate", "start", "--to", "2", "--execute", ...online(server));
  await page.goto(`${server.admin}/dashboard#token=expired`);
  await expect(card(page, "Migration")).toContainText(/prepared.*Tier 1 → 2/);
  await expect(card(page, "Busiest items")).toContainText("The token was refused");
  expect(page.url()).toBe(`${server.admin}/dashboard`);

  await expect(card(page, "Likes")).toBeVisible();
  for (const tile of ["Cache hit rate", "Spooled writes", "Kafka lag"]) await expect(card(page, tile)).toBeHidden();
  await likectl("migrate", "cutover", "--execute", ...online(server));
  for (const tile of ["Cache hit rate", "Spooled writes"]) await expect(card(page, tile)).toBeVisible();
  await expect(card(page, "Kafka lag")).toBeHidden();
});

test("the banner names what it cannot judge, and what a migration waits for", async ({ page, serve, redis }, info) => {
  const server = await serve();
  const headers = {
    Authorization: `Bearer ${await likectl("token", "--user", "7", "--data", server.data)}`,
    "Content-Type": "application/json",
  };
  const body = JSON.stringify({ item_type: "post", item_id: "1" });
  await page.goto(`${server.admin}/dashboard`);
  await expect(async () => {
    await fetch(`${server.url}/v1/like`, { method: "POST", headers, body });
    expect(await page.getByRole("status").innerText()).toContain("Too little traffic to judge repeated likes");
  }).toPass({ intervals: [1000] });
  await expect(page.getByRole("status")).not.toContainText("All is well");
  await page.screenshot({ path: info.outputPath("light-traffic.png") });

  const target = info.outputPath("target.yaml");
  writeFileSync(target, `tier: 2\nembedded: true\nredis: {addrs: ["${redis.address}"]}`);
  await likectl("migrate", "start", "--target", target, "--execute", ...online(server));
  redis.kill();
  await expect(page.getByRole("status")).toContainText(/The migration is not advancing.*cannot reach redis/);
  await expect(card(page, "Migration")).toContainText("cannot reach redis");
  await page.screenshot({ path: info.outputPath("stalled.png") });
});

test("tier 5 shows regions and shards, and answers Grafana's queries", async ({ page, serve, prometheus }, info) => {
  const server = await serve(["--tier", "5", "--embedded"]);
  const query = await prometheus(server);
  await likectl("hot", "promote", "post:7", ...online(server));
  await page.goto(`${server.admin}/dashboard#token=${await adminToken(server)}`);
  await expect(card(page, "Regions").getByRole("row", { name: "eu-west" })).toContainText(/\d s/);
  await expect(card(page, "Busiest items").getByRole("row", { name: "post:7" })).toContainText(/16$/);
  await expect(card(page, "Kafka lag")).toBeVisible();
  await page.screenshot({ path: info.outputPath("regions.png") });

  // A rate needs traffic between two scrapes.
  await expect(async () => expect(await query("up")).toEqual([1])).toPass({ intervals: [250] });
  await expect(async () => {
    await Promise.all([bench(server, "write", 50), bench(server, "counts", 20)]);
    for (const { title, targets } of grafanaPanels()) {
      for (const { expr } of targets) {
        const values = await query(expr.replace(/\$job|\$instance/g, ".+").replaceAll("$__rate_interval", "5m"));
        expect(values.filter(Number.isFinite), `${title}: ${expr}`).not.toEqual([]);
        if (/^(Likes|Reads|Tier|.* latency)$/.test(title) && !expr.includes("unlike"))
          expect(values[0], title).toBeGreaterThan(0);
      }
    }
  }).toPass({ intervals: [100], timeout: 120_000 });
});
