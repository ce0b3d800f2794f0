import { execFileSync, execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { Likes } from "likectl/server";
import { Project } from "./project";
import { root, site, test } from "./server";

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard browsers");

const lastRelease = "ac951e74";
const scriptInLastRelease = "pkg/api/widget/web/main.js";
const post = { type: "post", id: "1" };

test("the last release's script and npm package work with this server", async ({ page, serve }, info) => {
  const { url, data } = await serve([], { LIKECTL_HTTP_CORS_ORIGINS: "*" });
  const likes = new Likes({ url, secret: readFileSync(`${data}/secret`) });
  const token = await likes.signToken("7");

  const project = new Project(info);
  execSync(`mkdir released && git -C '${root}' archive ${lastRelease} package.json sdk | tar -x -C released`, {
    cwd: project.folder,
  });
  const tarball = project.run("npm", "pack", "--silent", "./released");
  project.run("npm", "install", "--offline", "--no-audit", project.path(tarball));
  const scripts = [
    execFileSync("git", ["show", `${lastRelease}:${scriptInLastRelease}`], { cwd: root, encoding: "utf8" }),
    project.bundle(`import { configure } from "likectl"; configure(${JSON.stringify({ url, token })})`),
  ];

  const html = `<script src="/old.js" data-url="${url}" data-token="${token}"></script>
    <like-button item-type="post" item-id="1"></like-button>`;
  for (const script of scripts) {
    await page.goto(await site((path) => (path === "/old.js" ? script : html)));
    await Promise.all([page.waitForResponse(/v1\/like/), page.getByRole("button", { name: "Like 0" }).click()]);
    expect(await likes.reactions("7", [post])).toMatchObject([{ mine: ["likes"] }]);

    project.node(`import { readFileSync } from "node:fs"; import { Likes } from "likectl/server";
      await new Likes({ url: "${url}", secret: readFileSync("${data}/secret") }).like("8", ${JSON.stringify(post)})`);
    await page.getByRole("button", { name: "Like 2" }).click();
    await likes.unlike("8", post);
    await expect.poll(() => likes.reactions("7", [post])).toMatchObject([{ counts: { likes: 0 } }]);
  }
});
