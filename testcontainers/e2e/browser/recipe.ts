import { readFileSync } from "node:fs";
import { Likes } from "likectl/server";
import { root, type Server, site } from "./server";

/** The item of the manual's page. */
export const post = { type: "post", id: "42" };

export const anyOrigin = { LIKECTL_HTTP_CORS_ORIGINS: "*" };

/** Serves the manual's script tag and elements to user 1, followed by a heading. */
export async function manualsPage({ url, data }: Server) {
  const likes = new Likes({ url, secret: readFileSync(`${data}/secret`) });
  const [, markup = ""] = readFileSync(`${root}docs/browser.md`, "utf8").match(/```html\n(.*?)```/s) ?? [];
  const html = `<!doctype html>${markup.replace("https://likes.example.com", url)}<h1>The site</h1>`;
  const origin = await site((path) => (path === "/api/like-token" ? likes.signToken("1") : html));
  const counts = async () => (await likes.reactions("2", [post]))[0]?.counts;
  return { origin, likes, counts };
}
