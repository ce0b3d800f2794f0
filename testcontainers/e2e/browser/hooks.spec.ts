import { readFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { expect } from "@playwright/test";
import { Likes } from "likectl/server";
import { Project } from "./project";
import { test as base, listen, type Server, site } from "./server";

const post = { type: "post", id: "hello" };

interface App {
  project: Project;
  server: Server;
  likes: Likes;
  /** Answers the token route. */
  token: (response: ServerResponse) => unknown;
  /** Renders the manual's component on the server, and hydrates it in the page. */
  open(initial?: unknown): Promise<string>;
}

const test = base.extend<{ app: App }>({
  app: async ({ page, serve }, use, info) => {
    const project = new Project(info);
    const server = await serve(["-c", project.path("likectl.yaml")], { LIKECTL_HTTP_CORS_ORIGINS: "*" });
    const likes = new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) });
    await likes.like("ann", post, "❤️");
    project.install(server.url);
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(error.message));
    const app: App = {
      project,
      server,
      likes,
      token: async (response) => response.end(await likes.signToken("bob")),
      async open(initial) {
        const element = `import { createElement as h, StrictMode } from "react"; import { Post } from "./app/Post";
          const post = h(StrictMode, null, h(Post, ${JSON.stringify({ id: post.id, initial })}));`;
        const html = project.render(element, "post");
        const script = project.bundle(
          `${element} import { hydrateRoot } from "react-dom/client"; hydrateRoot(app, post)`,
        );
        const url = await listen(async ({ url }, response) => {
          if (url === "/api/like-token") return app.token(response);
          if (url === "/moved") return response.end(await likes.signToken("bob"));
          response.setHeader("Content-Type", `text/${url === "/app.js" ? "javascript" : "html"}; charset=utf-8`);
          response.end(
            url === "/app.js" ? script : `<!doctype html><div id="app">${html}</div><script src="/app.js"></script>`,
          );
        });
        await page.goto(url);
        return html.replace(/<.*?>/g, "");
      },
    };
    await use(app);
    expect(errors).toEqual([]);
  },
});

test("the hooks start with the server's counts, and a post that becomes private leaves", async ({ page, app }) => {
  app.project.check("app/Post.tsx");
  const heart = page.getByRole("button", { name: "❤️" });
  await page.route("**/v1/reactions", () => {}); // a click counts even before the browser's first read
  expect(await app.open(await app.likes.reactions("bob", [post]))).toContain("❤️ 1");
  await expect(page.getByText("Trending: hello")).toBeVisible();
  await Promise.all([page.waitForResponse("**/v1/like"), heart.click()]);
  await expect(heart).toHaveText("❤️ 2");

  await page.unrouteAll();
  await page.reload();
  await expect(heart).toHaveAttribute("aria-pressed", "true");
  await page.getByRole("button", { name: "▼" }).click();
  await expect(page.locator("b")).toHaveText("-1");
  await app.likes.setItem(post, { owner: "ann", visibility: "private" });
  await expect(page.locator("#app")).toHaveText("This post is not available.");
  expect(await app.open(await app.likes.reactions("bob", [post]))).toBe("This post is not available.");
});

test("every way of saying that nobody is signed in asks for a sign-in", async ({ page, app }) => {
  const [heart, signIn] = [page.getByRole("button", { name: "❤️" }), page.getByRole("link", { name: "Sign in" })];
  const answer = (status: number, Location = "", body = "") => {
    app.token = (response) => response.writeHead(status, { Location }).end(body);
    return page.reload();
  };
  await app.open();
  const elsewhere = await site(() => "<h1>Log in</h1>");
  for (const [status, location] of [[401], [403], [302, "/login"], [307, elsewhere]] as [number, string?][]) {
    await answer(status, location);
    await expect(signIn).toBeVisible();
    await heart.click();
    await expect(heart).toHaveText("❤️ 1");
    await expect(heart).toHaveAttribute("aria-pressed", "false");
  }
  await answer(500);
  await expect(page.getByRole("status")).toContainText("tokenUrl /api/like-token answered 500");
  await answer(200, "", `{"token": "x"}`);
  await expect(page.getByRole("status")).toContainText("the token alone, as text");
  await expect(heart).toHaveText("❤️ 1");

  await answer(308, "/moved");
  await expect(heart).toHaveText("❤️ 1");
  await Promise.all([page.waitForResponse("**/v1/like"), heart.click()]);
  await expect(heart).toHaveText("❤️ 2");
  await expect(signIn).toBeHidden();
});

test("the hooks report a server that is unreachable, and ids that are none", async ({ page, app }) => {
  const [heart, status] = [page.getByRole("button", { name: "❤️" }), page.getByRole("status")];
  await page.route("**/v1/**", (route) => route.fulfill({ status: 404, body: "<html>" }));
  await app.open();
  await expect(status).toContainText("check the option url");
  await page.unrouteAll();
  await expect(heart).toHaveText("❤️ 1");
  await expect(status).toBeHidden();
  await app.likes.like("eve", post, "❤️");
  await expect(heart).toHaveText("❤️ 2");

  app.server.process.kill("SIGKILL");
  await expect(status).toContainText("check that likectl runs there");
  await expect(heart).toHaveText("❤️ 2");

  const script = app.project.bundle(`import { createElement as h } from "react"; import "./app/likes";
    import { createRoot } from "react-dom/client"; import { useReactions, useTop } from "likectl/react";
    const later = Promise.resolve("1");
    const lines = () => [...useReactions("post", ["1", later, {}], ["likes"]), useTop("post"), useTop("post", { owner_id: later })];
    createRoot(app).render(h(() => lines().map((l, key) => h("p", { key }, (l.state ?? l.loading) + " " + l.error?.code))))`);
  await page.setContent(`<div id="app"></div>`);
  await page.addScriptTag({ content: script });
  const lines = ["unreachable network", "unavailable invalid", "unavailable invalid", "false network", "false invalid"];
  await expect(page.locator("p")).toHaveText(lines);
});

test("an unknown reaction has a count, is not shown as released, and is read again", async ({ page, app }) => {
  const [heart, downvote] = [page.getByRole("button", { name: "❤️" }), page.getByRole("button", { name: "▼" })];
  await app.likes.like("bob", post, "❤️");
  await page.route("**/v1/reactions", async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, json: { ...(await response.json()), mine: {}, mine_unknown: ["post:hello"] } });
  });
  const [read] = await Promise.all([page.waitForRequest("**/v1/reactions"), app.open()]);
  await expect(heart).toHaveText("❤️ 2");
  await expect(heart).not.toHaveAttribute("aria-pressed");
  await expect(page.getByRole("status")).toContainText("unknown");
  expect(read.headers().prefer).toBe("handling=lenient");

  await Promise.all([page.waitForResponse("**/v1/like"), heart.click()]);
  await expect(heart).toHaveAttribute("aria-pressed", "true");
  await expect(heart).toHaveText("❤️ 2");
  await page.unrouteAll({ behavior: "wait" });
  await expect(downvote).toHaveAttribute("aria-pressed", "false");
  await expect(page.getByRole("status")).toBeHidden();
});
