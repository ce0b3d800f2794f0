import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { buildSync } from "esbuild";
import { Project } from "./project";
import { freeAddress, likectl, root, site, test } from "./server";

const settings = { LIKECTL_HTTP_CORS_ORIGINS: "*", LIKECTL_TOP_ENABLED: "true" };

test("the client works with React Native's fetch and AbortController", async ({ page, serve }, info) => {
  const { url, data } = await serve([], settings);
  const project = new Project(info);
  // React Native installs these two packages as globals. Like a web worker, it has no document.
  const globals = project.bundle(`import { fetch, Headers } from "whatwg-fetch";
    import { AbortController, AbortSignal } from "abort-controller/dist/abort-controller.mjs";
    Object.assign(globalThis, { fetch, Headers, AbortController, AbortSignal });
    Object.defineProperty(navigator, "product", { value: "ReactNative" });`);
  const app = project.bundle(`import { configure } from "${root}sdk/dist/index.js";
    async function run() {
      const client = configure({ url: "${url}", tokenUrl: "/token" });
      const item = { type: "post", id: "1" };
      const { count } = await client.set(item, true);
      const { mine } = await client.reactions([item], ["likes"]);
      const { days } = await client.history(item, { days: 2 });
      const { counts } = await new Promise((resolve, reject) =>
        client.watch([item], ["likes"], (update) => update.counts["post:1"] && resolve(update), reject));
      return [count, mine["post:1"], days.length, counts["post:1"], (await client.set(item, false)).count];
    }
    run().catch(String).then(postMessage);`);
  const token = await likectl("token", "--user", "7", "--data", data);
  await page.goto(await site((path) => (path === "/app.js" ? globals + app : token)));
  const result = await page.evaluate(`new Promise((done) => new Worker("/app.js").onmessage = (e) => done(e.data))`);
  expect(result).toEqual([1, ["likes"], 2, { likes: 1 }, 0]);
});

test("the server entry works in Cloudflare Workers without the option cache", async ({ serve }, info) => {
  test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard clients");
  const { url, data } = await serve();
  const project = new Project(info);
  const address = await freeAddress();
  const contents = `import { Likes } from "./sdk/dist/server.js";
    const likes = new Likes({ url: "${url}", secret: "${readFileSync(`${data}/secret`, "hex")}" });
    const like = () => likes.like("7", { type: "post", id: "1" }).then(({ count }) => count, String);
    export default { fetch: async () => Response.json(await like()) };`;
  buildSync({ stdin: { contents, resolveDir: root }, bundle: true, format: "esm", outfile: project.path("worker.js") });
  project.write(
    "worker.capnp",
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (modules = [(name = "main", esModule = embed "worker.js")], compatibilityDate = "2024-09-23")),
        (name = "internet", external = (address = "${new URL(url).host}", http = ())),
      ],
      sockets = [(name = "http", address = "${address}", http = (), service = "main")],
    );`,
  );
  project.run("npm", "install", "--no-audit", "--ignore-scripts", "workerd@1.20261217.1");
  const binary = project.run("node", "--print", `require("workerd").default`);
  const workerd = spawn(binary, ["serve", project.path("worker.capnp")], { stdio: "inherit" });
  try {
    await expect(() => fetch(`http://${address}`)).toPass();
    expect(await (await fetch(`http://${address}`)).json()).toBe(1);
  } finally {
    workerd.kill("SIGKILL");
  }
});

// The nightly shard apps runs the real jsdom and happy-dom.
test("the elements work without the features that test DOMs lack", async ({ page, serve }) => {
  const { url } = await serve([], settings);
  const html = `<script>delete CSSStyleSheet.prototype.replaceSync; delete Element.prototype.part;
    delete IntersectionObserver; delete BroadcastChannel</script><script src="${url}/like-button.js"></script>
    <like-button item-type="post" item-id="1"></like-button><like-views item-type="post" item-id="1"></like-views>`;
  await page.goto(await site(() => html));
  await expect(page.locator("[part=count]")).toHaveText(["0", "0"]);
});
