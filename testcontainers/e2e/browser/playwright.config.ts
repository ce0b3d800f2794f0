import { execSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

export default defineConfig({
  outputDir: "../../../.cache/browser",
  reporter: "list",
  workers: 1,
  // Both are limits for hangs.
  timeout: 180_000,
  expect: { timeout: 60_000 },
  use: {
    screenshot: "only-on-failure",
    launchOptions: {
      executablePath: process.env.LIKECTL_CHROMIUM ?? execSync("command -v chromium").toString().trim(),
    },
  },
});
