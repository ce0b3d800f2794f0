import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";
import { Likes } from "likectl/server";
import { Project } from "./project";
import { test as base, freeAddress, image, root, type Server, site } from "./server";

/** The nightly shard `clients` adds a quiet minute. */
const quietHeartbeats = process.env.LIKECTL_TEST_LONG ? 4 : 0;
const id = "https://example.com/a?b=1,2";

/** `proxies` puts the shipped nginx and HAProxy in front of a server, with only their addresses changed. */
const test = base.extend<{ proxies: (server: Server) => Promise<string> }>({
  proxies: async ({ request }, use, info) => {
    const docker = (...args: string[]) => execFileSync("docker", args, { encoding: "utf8" }).trim();
    const containers: string[] = [];
    const start = (name: string, file: string, folder: string, addresses: [RegExp, string][]) => {
      let text = readFileSync(`${root}configs/deploy/${file}`, "utf8");
      for (const [shipped, own] of addresses) text = text.replace(shipped, own);
      writeFileSync(info.outputPath(file), text);
      const mount = `${info.outputPath(file)}:${folder}/${file}:ro`;
      containers.push(docker("run", "-d", "--label=likectl.test", "--network=host", "-v", mount, image(name)));
    };
    await use(async (server) => {
      const [nginx, haproxy, status] = [await freeAddress(), await freeAddress(), await freeAddress()];
      start("haproxy:2.6", "haproxy.cfg", "/usr/local/etc/haproxy", [
        [/likectl-\d:8080/g, new URL(server.url).host],
        [/:8080/, haproxy],
        [/:8404/, status],
      ]);
      start("nginx:1.22", "nginx.conf", "/etc/nginx", [
        [/haproxy:8080/, haproxy],
        [/listen 80/, `listen ${nginx}`],
      ]);
      await expect(async () => expect(await request.get(`http://${nginx}/readyz`)).toBeOK()).toPass();
      return `http://${nginx}`;
    });
    for (const container of containers) docker("rm", "-fv", container);
  },
});

/** Builds the manual's components against the package's tarball. React's page is rendered on the server first. */
function build(app: Project, api: string) {
  app.install(api);
  app.check("app/Votes.tsx");
  const element = `import { createElement as h, StrictMode } from "react"; import { Votes } from "./app/Votes";
    const votes = h(StrictMode, null, h(Votes, { id: "${id}" }));`;
  const html = app.render(element, "votes");
  expect(html).toContain(`counter="downvote"`);
  // Hydration keeps the attributes, whereas rendering in the browser assigns properties. The page does both.
  const react = app.bundle(`${element} import { createRoot, hydrateRoot } from "react-dom/client";
    hydrateRoot(rendered, votes); createRoot(app).render(votes)`);

  const component = app.node(`import { compileScript, parse } from "vue/compiler-sfc";
    const options = { isCustomElement: (tag) => tag.startsWith("like-") };
    const { descriptor } = parse(${JSON.stringify(app.read("app/Votes.vue"))}, { templateParseOptions: options });
    console.log(compileScript(descriptor, { id: "votes", inlineTemplate: true, genDefaultAs: "Votes" }).content)`);
  app.write(
    "app/vue.ts",
    `${component}; import { createApp } from "vue"; createApp(Votes, { id: "${id}" }).mount("#app")`,
  );
  const vue = app.bundle(`import "./app/vue"`);
  return { react: { html, script: react }, vue: { html: "", script: vue } };
}

const button = (page: Page, name: string) => page.locator("#app").getByRole("button", { name });

test("React and Vue vote on a followers-only post through the shipped proxies", async ({
  browser,
  serve,
  proxies,
}, info) => {
  test.slow(quietHeartbeats > 0);
  const app = new Project(info);
  const server = await serve(["-c", app.path("likectl.yaml")], {
    LIKECTL_HTTP_CORS_ORIGINS: "*",
    LIKECTL_LIMITS_TRUSTED_PROXIES: "127.0.0.1",
  });
  app.usePython();
  app.env.LIKECTL_SECRET = readFileSync(`${server.data}/secret`, "base64");
  const likes = new Likes({ url: server.url, secret: app.env.LIKECTL_SECRET });
  await likes.setItem({ type: "post", id }, { owner: "ann", visibility: "followers" });
  await likes.follow("bob", "ann");
  const built = build(app, await proxies(server));
  const errors: string[] = [];
  const open = async ({ html, script }: typeof built.vue, token: () => string | Promise<string>) => {
    const page = await (await browser.newContext()).newPage();
    const seen = { sockets: 0, heartbeats: 0 };
    page.on("pageerror", (error) => errors.push(error.message));
    page.on("websocket", (socket) => {
      seen.sockets++;
      socket.on("framereceived", ({ payload }) => payload === `{"counts":{}}` && seen.heartbeats++);
    });
    const files: Record<string, string | undefined> = {
      "/": `<!doctype html><div id="app"></div><div id="rendered">${html}</div><script src="/app.js"></script>`,
      "/app.js": script,
    };
    await page.goto(await site((path) => (path === "/api/like-token" ? token() : (files[path] ?? ""))));
    return { page, seen };
  };
  let seconds = 900;
  const react = await open(built.react, () => likes.signToken("ann", seconds));
  const vue = await open(built.vue, () =>
    app.run("python", "-c", `from like_token import *; print(like_token("bob", ${seconds}))`),
  );
  const bothShow = async (up: number, down: number) => {
    for (const { page } of [react, vue]) {
      await expect(button(page, "Upvote")).toHaveAccessibleName(`Upvote ${up}`);
      await expect(button(page, "Downvote")).toHaveAccessibleName(`Downvote ${down}`);
      await expect(page.locator("#app like-views [part=count]")).toHaveText("2");
    }
  };

  await button(react.page, "Upvote").click();
  await button(vue.page, "Downvote").click();
  await bothShow(1, 1);
  for (const { seen } of [react, vue]) {
    await expect.poll(() => seen.heartbeats, { timeout: 150_000 }).toBeGreaterThanOrEqual(quietHeartbeats);
    expect(seen.sockets).toBe(1);
  }

  // The pages next get tokens that have expired, and then good ones. Their clocks move past their cached tokens.
  seconds = -60;
  for (const { page } of [react, vue]) {
    await page.clock.setFixedTime(Date.now() + 3_600_000);
    await button(page, "Upvote").click();
    await expect(page.locator("#app").getByText("Sign in first.")).toBeVisible();
    await expect(button(page, "Upvote")).toHaveAccessibleName("Upvote"); // the public may not see the count
  }
  seconds = 900;
  for (const { page } of [react, vue]) await page.clock.setFixedTime(Date.now() + 7_200_000);
  await button(react.page, "Downvote").click();
  await bothShow(0, 2);
  for (const { page } of [react, vue]) await expect(page.getByText("Sign in first.")).toHaveCount(0);
  await button(vue.page, "Upvote").click();
  await bothShow(1, 1);
  expect(errors).toEqual([]);
});
