import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect } from "@playwright/test";
import { Likes } from "likectl/server";
import { Project } from "./project";
import { freeAddress, test } from "./server";

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard clients");

// Next.js 14 caches a server's requests by default, and 16 does not.
const versions = {
  16: "next@16.5.3 react@19.3.1 react-dom@19.3.1 @types/react@19.3.4",
  14: "next@14.2.35 react@18.3.1 react-dom@18.3.1 @types/react@18.3.12",
};

/** The files that the manual leaves to the application, and pages that read no cookie. */
const own = {
  "app/layout.tsx": `export default ({ children }: { children: React.ReactNode }) => <html><body>{children}</body></html>;`,
  "app/session.ts": `import { cookies } from "next/headers";
    export const currentUser = async () => (await cookies()).get("user")?.value;`,
  "app/votes/page.tsx": `import { Votes } from "../Votes"; export default () => <Votes id="hello" />;`,
  "app/public/[id]/page.tsx": `import { likes } from "../../backend";
    export default async function Page({ params }: { params: Promise<{ id: string }> }) {
      const item = { type: "post", id: (await params).id };
      const viewed = await likes.view(undefined, item).then(() => "viewed", (error) => error.code);
      const [{ counts }] = await likes.reactions(undefined, [item]);
      return <p>{\`\${viewed}: \${counts.views}\`}</p>;
    }`,
  "app/page.tsx": `import { likes } from "./backend";
    export default async () => <p>{\`hearts: \${(await likes.reactions(undefined, [{ type: "post", id: "hello" }]))[0].counts["❤️"]}\`}</p>;`,
};

for (const [major, packages] of Object.entries(versions)) {
  test(`the manual's page works in Next.js ${major}`, async ({ page, serve }, info) => {
    test.slow();
    const app = new Project(info, mkdtempSync(`${tmpdir()}/likectl-next-`));
    const url = new URL(`http://${await freeAddress()}`);
    const server = await serve(["-c", app.path("likectl.yaml")], { LIKECTL_HTTP_CORS_ORIGINS: url.origin });
    const secret = readFileSync(`${server.data}/secret`);
    const [likes, post] = [new Likes({ url: server.url, secret }), { type: "post", id: "hello" }];
    const html = async (path: string) =>
      (await (await page.request.get(url.origin + path)).text()).replace(/<!--.*?-->/g, "");
    let stop = () => true;
    try {
      app.env.NEXT_TELEMETRY_DISABLED = "1";
      app.write(".env.local", `LIKECTL_SECRET=${secret.toString("base64")}\n`);
      for (const [name, text] of Object.entries(own)) app.write(name, text);
      app.run(
        "npm",
        "install",
        "--no-audit",
        "--ignore-scripts",
        "typescript@5.9.3",
        "@types/node@20.19.43",
        ...packages.split(" "),
      );
      app.install(server.url);
      const next = app.path("node_modules/.bin/next");
      app.run(next, "build");
      const child = spawn(next, ["start", "-H", url.hostname, "-p", url.port], {
        cwd: app.folder,
        env: app.env,
        stdio: "inherit",
      });
      stop = () => child.kill();

      await likes.like("ann", post, "❤️");
      await expect(async () => expect(await html("/posts/hello")).toContain("❤️ 1</button>")).toPass();
      expect(await html("/")).toContain("hearts: 1");
      for (const views of [1, 2]) expect(await html("/public/hello")).toContain(`viewed: ${views}`);
      await page.goto(`${url.origin}/posts/hello`);
      await expect(page.getByRole("link", { name: "Sign in" })).toBeVisible();

      await page.context().addCookies([{ name: "user", value: "bob", url: url.href }]);
      await page.goto(`${url.origin}/votes`);
      await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button", { name: "Upvote 0" }).click()]);
      const restart = await server.kill();
      expect(await html("/posts/hello")).toContain("❤️ </button>");
      await restart();
      const resume = server.freeze();
      expect((await page.goto(`${url.origin}/posts/hello`))?.status()).toBe(200);
      await resume();
      await expect(page.getByText("Trending: hello")).toBeVisible();
      await Promise.all([page.waitForResponse("**/v1/like"), page.getByRole("button", { name: "❤️ 1" }).click()]);
      expect(await html("/posts/hello")).toMatch(/aria-pressed="true">❤️ 2<\/button>.*<b>1<\/b>/);

      await likes.setItem(post, { owner: "ann", visibility: "private" });
      await expect(page.getByText("This post is not available.")).toBeVisible();
      expect((await page.reload())?.status()).toBe(404);
      expect(await html("/public/hello")).toContain("not_found: undefined");
    } finally {
      stop();
      rmSync(app.folder, { recursive: true, maxRetries: 3 });
    }
  });
}
