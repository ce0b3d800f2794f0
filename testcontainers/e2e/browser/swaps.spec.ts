import { readFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";
import { Likes } from "likectl/server";
import { packages } from "./project";
import { listen, type Server, test } from "./server";

const libraries = {
  Turbo: "@hotwired/turbo/dist/turbo.es2017-umd.js",
  "htmx 2": "htmx2/dist/htmx.js",
  "htmx 4": "htmx.org/dist/htmx.js",
};

/** Returns the markup with which a page names its user. `tag` makes the script tag, and `token` is "" for nobody. */
type Layout = (tag: (attributes?: string) => string, token: string) => { head?: string; body?: string };

const withToken = (token: string) => token && `data-token="${token}"`;
const inBody: Layout = (tag, token) => ({ body: tag(withToken(token)) });
const inScript: Layout = (tag, token) => ({
  body: tag() + (token && `<script>likectl.configure({token: "${token}"})</script>`),
});
const inLatePart: Layout = () => ({
  body: `<turbo-frame id="late" src="/late"></turbo-frame><div hx-get="/late" hx-trigger="load"></div>`,
});
const layouts: Record<string, Layout> = {
  "in the body": inBody,
  "in the head": (tag, token) => ({ head: tag(withToken(token)) }),
  "with a token route": (tag) => ({ body: tag(`data-token-url="/token"`) }),
};
const nightlyLayouts: Record<string, Layout> = {
  "with a script's token, only for users": (tag, token) => ({
    body: token && `${tag()}<script>likectl.configure({token: "${token}"})</script>`,
  }),
  "with async": (tag, token) => ({ body: tag(`async ${withToken(token)}`) }),
  "with async and a script's token": (tag, token) => {
    const configure = `customElements.whenDefined("like-button").then(() => likectl.configure({token: "${token}"}))`;
    return { body: tag("async") + (token && `<script>${configure}</script>`) };
  },
  "as a module": (tag, token) => ({ body: tag(`type="module" ${withToken(token)}`) }),
  "only for users": (tag, token) => ({ body: token && tag(withToken(token)) }),
  "only for users, in the head": (tag, token) => ({ head: token && tag(withToken(token)) }),
  "with a script's token route": (tag) => ({
    head: `${tag()}<script>likectl.configure({tokenUrl: "/token"})</script>`,
  }),
  "with a script's token": inScript,
};

/** Opens a site as ann. Each page has an item of its own inside a link, and links and forms that change the user. */
async function open(page: Page, server: Server, library: string, layout: Layout) {
  const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
  const tokens: Record<string, string> = { ann: await likes.signToken("ann"), bob: await likes.signToken("bob") };
  const tag = (attributes = "") => `<script src="${server.url}/like-button.js" ${attributes}></script>`;
  let user = "ann";
  let visits = 0;
  const origin = await listen(({ url = "" }, response) => {
    const token = tokens[user] ?? "";
    if (url === "/library.js") return response.end(readFileSync(`${packages}/${library}`));
    if (url === "/token") return response.writeHead(token ? 200 : 401).end(token);
    if (url.startsWith("/become/")) {
      user = url.replace("/become/", "");
      visits++;
      return response.writeHead(303, { Location: `/${visits}` }).end();
    }
    response.setHeader("Content-Type", "text/html; charset=utf-8");
    if (url === "/late") return response.end(`<turbo-frame id="late">${tag(withToken(token))}</turbo-frame>`);
    if (url.startsWith("/part/")) {
      user = url.replace("/part/", "");
      return response.end(`<turbo-frame id="account">signed in: ${user}</turbo-frame>`);
    }
    const { head = "", body = "" } = layout(tag, token);
    const controls = ["ann", "bob", "nobody"].map(
      (name) => `<a href="/become/${name}">link to ${name}</a>
        <form method="post" action="/become/${name}"><button>form to ${name}</button></form>
        <a href="/part/${name}" data-turbo-frame="account" hx-boost="false" hx-get="/part/${name}"
          hx-target="#account" hx-swap="outerHTML">part to ${name}</a>`,
    );
    response.end(`<!doctype html><html><head><meta name="turbo-prefetch" content="false">
      <script src="/library.js"></script>${head}</head>
      <body hx-boost="true" hx-boost:inherited="true">${body}<h1>${url}</h1>${controls.join("")}
      <turbo-frame id="account"></turbo-frame>
      <a href="/post">A post <like-button item-type="post" item-id="${crypto.randomUUID()}"></like-button></a></body></html>`);
  });
  await page.goto(`${origin}/0`, { waitUntil: "domcontentloaded" });
  await page.evaluate("sameDocument = true");
  const shows = async (visit: number) => {
    await expect(page.locator("h1")).toHaveText(`/${visit}`);
    await expect(page.locator("html[aria-busy], .htmx-settling")).toHaveCount(0);
  };
  return {
    async use(control: string) {
      const next = visits + 1;
      await page.getByText(control).click();
      await shows(next);
    },
    /** Changes the user with a response that replaces only the name of the account. */
    async swapPart(name: string) {
      await expect(page.getByRole("button", { name: "Like 0" })).toBeVisible();
      await page.getByText(`part to ${name}`).click();
      await expect(page.locator("#account")).toHaveText(`signed in: ${name}`);
    },
    async back() {
      await page.evaluate("history.back()");
      await shows(visits - 1);
    },
    async clickCountsFor(...users: string[]) {
      const item = { type: "post", id: (await page.locator("like-button").getAttribute("item-id")) ?? "" };
      const address = page.url();
      const saved = users.length > 0 ? page.waitForResponse("**/v1/like") : undefined;
      await page.getByRole("button", { name: "Like 0" }).click();
      if (saved) await saved;
      else await expect(page.getByRole("status")).toHaveText("Sign in first.");
      const likers: string[] = [];
      for await (const liker of likes.allLikers(item)) likers.push(liker.user_id);
      expect(likers).toEqual(users);
      expect(await page.evaluate("[globalThis.sameDocument, location.href]")).toEqual([true, address]);
    },
  };
}

const settings = { LIKECTL_HTTP_CORS_ORIGINS: "*", LIKECTL_IDS_USERS: "text", LIKECTL_IDS_ITEMS: "text" };

for (const [name, library] of Object.entries(libraries)) {
  test(`under ${name}, a click counts for the current user`, async ({ page, serve }) => {
    const server = await serve([], settings);
    for (const [where, layout] of Object.entries({
      ...layouts,
      ...(process.env.LIKECTL_TEST_LONG && nightlyLayouts),
    })) {
      await test.step(`a tag ${where}`, async () => {
        const site = await open(page, server, library, layout);
        await site.use("form to nobody");
        await site.clickCountsFor();
        await site.use("form to ann");
        await site.use("link to bob");
        await site.clickCountsFor("bob");
        await site.back(); // to a page that was made for ann
        await site.clickCountsFor("bob");
        await site.use("link to ann");
        await site.use("link to nobody");
        await site.back();
        await site.clickCountsFor();
      });
    }
  });

  test(`under ${name}, a partial swap never leaves the previous user`, async ({ page, serve }) => {
    const server = await serve([], settings);
    for (const layout of process.env.LIKECTL_TEST_LONG ? [inBody, inScript, inLatePart] : [inBody]) {
      await test.step(layout.name, async () => {
        const site = await open(page, server, library, layout);
        await site.swapPart("nobody");
        await site.clickCountsFor();
        await site.swapPart("bob");
        await site.clickCountsFor("bob");
      });
    }
  });
}

test("the user changes before the new tag's script has loaded", async ({ page, serve }) => {
  const site = await open(page, await serve([], settings), libraries.Turbo, inBody);
  await site.clickCountsFor("ann");
  await page.route("**/like-button.js", () => {});
  await site.use("form to bob");
  await site.clickCountsFor("bob");
});

test("the user changes before the first async tag's script has loaded", async ({ page, serve }) => {
  const server = await serve([], settings);
  const resume = server.freeze();
  const inHead: Layout = (tag, token) => ({ head: tag(`async ${withToken(token)}`) });
  const site = await open(page, server, libraries["htmx 2"], inHead);
  await site.use("form to bob");
  await resume();
  await site.clickCountsFor("bob");
});
