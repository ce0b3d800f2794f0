// The calls and the hook behind a feed and a profile.
import { readFileSync } from "node:fs";
import { expect, type Page } from "@playwright/test";
import { Client } from "likectl";
import { Likes } from "likectl/server";
import { Project } from "./project";
import { anyOrigin } from "./recipe";
import { test as base, site } from "./server";

interface App {
  project: Project;
  url: string;
  likes: Likes;
}

const test = base.extend<{ app: App }>({
  app: async ({ serve }, use, info) => {
    const project = new Project(info);
    const { url, data } = await serve(["-c", project.path("likectl.yaml")], anyOrigin);
    const secret = readFileSync(`${data}/secret`);
    Object.assign(project.env, { LIKES_URL: url, LIKECTL_SECRET: secret.toString("hex") });
    await use({ project, url, likes: new Likes({ url, secret }) });
  },
});

const post = (name: string | number) => ({ type: "post", id: `/ü?a=1,2&${name}` });
const [open, closed, hidden] = [post("open"), post("closed"), post("hidden")];

/** Lets the users like three posts, in turn. Then one becomes private, and one hides its counts. */
async function likeAll(likes: Likes, users: string[]) {
  for (const user of users) for (const item of [open, closed, hidden]) await likes.like(user, item);
  await likes.setItems([
    { item: open, owner: "owner" },
    { item: closed, owner: "owner", visibility: "private" },
    { item: hidden, owner: "owner", counts: "hidden" },
  ]);
}

test("the manual's feed and profile work", async ({ app: { project, url, likes } }) => {
  await likeAll(likes, [...Array.from({ length: 12 }, (_, i) => `fan${i}`), "bo", "ann"]);
  await likes.like("bo", post("rare"));
  const liked = Array.from({ length: 21 }, (_, i) => post(i));
  for (const item of [...liked, { type: "reel", id: "cats" }]) await likes.like("owner", item);
  project.install(url);
  const call = (code: string) =>
    JSON.parse(project.node(`import { feed, profile } from "./pages.js"; console.log(JSON.stringify(await ${code}))`));

  const posts = JSON.stringify([open, closed, hidden, post("rare"), post("new")]);
  const feed = (viewer: string) => call(`feed(${viewer}, ${posts}, (id) => id[0].toUpperCase() + id.slice(1))`);
  expect(feed(`"cy"`)).toEqual(["Liked by Ann, Bo and 12 others", "", "", "Liked by Bo", ""]);
  expect(feed("undefined")[0]).toBe("14 likes");

  const newestFirst = liked.map(({ id }) => id).reverse();
  const first = call(`profile("owner")`);
  expect(first).toMatchObject({ given: 22, received: 28, posts: newestFirst.slice(0, 20) });
  expect(call(`profile("owner", "${first.next}")`)).toMatchObject({ posts: newestFirst.slice(20), next: "" });
});

test("both clients list likers and likes as their user sees them, and share", async ({ app: { url, likes } }) => {
  await likeAll(likes, ["cy", "bo", "ann"]);
  await likes.block("ann", "cy");
  await likes.follow("cy", "bo");
  const visitor = new Client(url, await likes.signToken("cy"));

  const page = await likes.reactions("cy", [open, closed, hidden], ["likes"], { likers: 3 });
  expect(page.map(({ likers }) => likers)).toEqual([["bo", "cy"], undefined, undefined]);
  expect((await visitor.reactions([open, hidden], ["likes"], { likers: 1 })).likers).toEqual({
    [`post:${open.id}`]: ["bo"],
  });
  await expect(likes.reactions("cy", [open], ["likes"], { likers: 4, within: 1000 })).rejects.toThrow("from 0 to 3");

  const first = await likes.likersPage("cy", open, { order: "latest", limit: 1 });
  expect(first.entries).toMatchObject([{ user_id: "bo" }]);
  const rest = await visitor.likersPage(open, { order: "latest", cursor: first.next_cursor });
  expect(rest).toMatchObject({ entries: [{ user_id: "cy" }], next_cursor: "" });
  await expect(visitor.likersPage(hidden)).rejects.toMatchObject({ code: "hidden" });
  await expect(likes.likersPage("cy", open, { limit: 0 })).rejects.toThrow("must be 1 or more");

  const own = await visitor.likedPage({ type: "post", order: "latest" });
  expect(own.entries.map(({ item_id }) => item_id)).toEqual([hidden.id, open.id]);
  const followed = await likes.followedLikers("cy", "post", [open.id, hidden.id]);
  expect(followed.likers).toEqual({ [open.id]: ["bo"], [hidden.id]: [] });
  expect((await likes.followedLikers(undefined, "post", [open.id])).likers).toEqual({});
  expect(await likes.totals("owner")).toMatchObject({ received: { likes: 6 }, received_hidden: { likes: 3 } });

  const once = { eventId: crypto.randomUUID() };
  expect(await likes.share("cy", open, once)).toMatchObject({ count: 1 });
  expect(await visitor.share(open, once)).toMatchObject({ count: 1 });
  expect(await visitor.share(open)).toMatchObject({ count: 2 });
  await expect(likes.share("cy", closed)).rejects.toMatchObject({ code: "not_found" });
  await expect(likes.share("", closed)).rejects.toThrow("user is missing");
});

test("batches change likes, items, blocks and follows", async ({ app: { likes } }) => {
  await likeAll(likes, ["bo", "gone"]);
  await likes.erase("gone");
  const outcomes = await likes.setLikes([
    { user: "ann", item: open, counter: "saves" },
    { user: "bo", item: open, remove: true },
    { user: "ann", item: hidden },
    { user: "ann", item: closed },
  ]);
  expect(outcomes).toMatchObject([{ count: 1 }, { count: 0 }, { hidden: true }, { error: { error: "not_found" } }]);

  const users = ["ann", "bo", "cy"];
  const seen = () => Promise.all(users.map(async (user) => !(await likes.reactions(user, [open]))[0]?.error));
  expect(await likes.setItems([{ item: open, visibility: "followers" }])).toEqual({ changed: 1, erased: [] });
  const follows = [...users, "gone"].map((follower) => ({ follower, followee: "owner" }));
  expect(await likes.setFollows(follows)).toEqual({ changed: 3, erased: [3] });
  await likes.setBlocks([
    { blocker: "owner", blocked: "ann" },
    { item: open, blocked: "bo" },
  ]);
  expect(await seen()).toEqual([false, false, true]);
  await likes.setBlocks([{ item: open, blocked: "bo", remove: true }]);
  await likes.setFollows([{ follower: "cy", followee: "owner", remove: true }]);
  expect(await seen()).toEqual([false, true, false]);

  expect(await likes.setLikes([])).toEqual([]);
  expect(await likes.setBlocks([])).toEqual({ changed: 0, erased: [] });
  const misspelled = { user: "ann", item: open, action: "unlike" };
  await expect(likes.setLikes([misspelled])).rejects.toThrow("unknown member action");
});

test("a list takes few requests, and ends at its limit", async ({ app: { likes } }) => {
  const ops = Array.from({ length: 1200 }, (_, i) => ({ user: "ann", item: post(i) }));
  await likes.setLikes(ops.slice(0, 1000));
  await likes.setLikes(ops.slice(1000));

  const original = globalThis.fetch;
  const read = async (options: object) => {
    const [ids, limits] = [[] as string[], [] as number[]];
    globalThis.fetch = (input, init) => {
      limits.push(Number(new URL(String(input)).searchParams.get("limit")));
      return original(input, init);
    };
    try {
      for await (const { item_id } of likes.liked("ann", options)) ids.push(item_id);
    } finally {
      globalThis.fetch = original;
    }
    return { ids, limits };
  };
  const all = await read({});
  expect([all.ids.length, all.limits]).toEqual([1200, [100, 1000, 1000]]);
  expect(await read({ limit: 3 })).toEqual({ ids: all.ids.slice(0, 3), limits: [3] });
  expect(await read({ limit: 1050 })).toEqual({ ids: all.ids.slice(0, 1050), limits: [1000, 50] });

  const { entries, next_cursor } = await likes.likedPage("ann");
  expect(entries).toHaveLength(100);
  expect((await read({ cursor: next_cursor })).ids).toEqual(all.ids.slice(100));
});

/** Opens a page for the user cy, with one hook for each list of options. Returns the server's HTML and the reads. */
async function openHooks(page: Page, { project, url, likes }: App, ids: string[], hooks: object[]) {
  project.install(url);
  const element = `import { createElement as h } from "react"; import { useReactions } from "likectl/react"; import "./app/likes";
    const Feed = (options) => useReactions("post", ${JSON.stringify(ids)}, ["likes"], options).map((item, key) =>
      h("button", { key, onClick: () => item.toggle("likes") }, item.counts.likes + " " + (item.likers ?? "none")));
    const feeds = ${JSON.stringify(hooks)}.map((options, key) => h(Feed, { key, ...options }));`;
  const html = project.render(element, "feeds");
  const script = project.bundle(`${element} import { hydrateRoot } from "react-dom/client"; hydrateRoot(app, feeds)`);
  const origin = await site((path) => {
    if (path === "/api/like-token") return likes.signToken("cy");
    return path === "/app.js" ? script : `<!doctype html><div id="app">${html}</div><script src="/app.js"></script>`;
  });

  const reads: { likers?: number }[] = [];
  page.on("request", (request) => {
    if (request.method() === "POST" && request.url().endsWith("/v1/reactions")) reads.push(request.postDataJSON());
  });
  await Promise.all([page.waitForResponse("**/v1/reactions"), page.goto(origin)]);
  return { html, reads };
}

test("hooks share one read of the likers, which follow the visitor's own like", async ({ page, app }) => {
  await likeAll(app.likes, ["eve", "bo", "ann"]);
  const initial = await app.likes.reactions("cy", [open], ["likes"], { likers: 3 });
  const { html, reads } = await openHooks(page, app, [open.id, hidden.id], [{ likers: 1 }, { likers: 2, initial }, {}]);
  const buttons = page.getByRole("button");
  const expectLines = (...lines: string[]) => expect(buttons).toHaveText(lines.flatMap((l) => [l, "undefined none"]));
  expect(html).toContain("3 ann,bo<");
  await expectLines("3 ann", "3 ann,bo", "3 none");
  expect(reads).toMatchObject([{ likers: 2 }]);

  await app.likes.like("dee", open);
  await expectLines("4 ann", "4 ann,bo", "4 none"); // a full list is not read again for another user's like
  expect(reads).toHaveLength(1);

  await buttons.first().click();
  await expect(buttons.first()).toHaveText("5 cy", { timeout: 3000 }); // before live counts resume
  await expectLines("5 cy", "5 cy,dee", "5 none");
  await buttons.first().click();
  await expectLines("4 dee", "4 dee,ann", "4 none");
  await app.likes.setItem(open, { counts: "hidden" });
  await expect(buttons.first()).toHaveText("undefined none");
});

test("a hook reads unknown likers again, and the first likers of a live item", async ({ page, app }) => {
  await app.likes.like("ann", open);
  await page.route("**/v1/reactions", async (route) => {
    const response = await route.fetch();
    const outage = { likers: {}, likers_unknown: [`post:${open.id}`] };
    await route.fulfill({ response, json: { ...(await response.json()), ...outage } });
  });
  await openHooks(page, app, [open.id], [{ likers: 2 }]);
  await expect(page.getByRole("button")).toHaveText("1 none");
  await page.unrouteAll({ behavior: "wait" });
  await expect(page.getByRole("button")).toHaveText("1 ann");

  await app.likes.like("bo", open);
  await expect(page.getByRole("button")).toHaveText("2 bo,ann");
});

test("a page without likers asks for none, and does not read after a like", async ({ page, app }) => {
  const { reads } = await openHooks(page, app, [open.id], [{}, { likers: 0 }]);
  await expect(page.getByRole("button")).toHaveText(["0 none", "0 none"]);
  await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button").first().click()]);
  await page.waitForTimeout(500); // a read would begin within 20 ms
  expect(reads.map(Object.keys)).toEqual([["items", "counter_types"]]);
});
