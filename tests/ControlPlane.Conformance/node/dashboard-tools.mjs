// Drives the dashboard's tools and the sample page in Chromium, with the Content Security Policy enforced.
// usage: node dashboard-tools.mjs CHROMIUM DIRECTORY
// The protocol is that of dashboard.mjs. Arguments are separated by " | ". A script error, a violation of the policy
// and any element with the class "injected" fail the current command.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createServer, request as send } from "node:http";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const [executablePath, directory] = process.argv.slice(2);
const { resolve } = createRequire(import.meta.url);
const desktop = { width: 1440, height: 900 };
const browser = await chromium.launch({
  executablePath,
  args: ["--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});
// The servers' certificates are issued by the test cluster's CA.
const context = await browser.newContext({ viewport: desktop, ignoreHTTPSErrors: true });
// As TestTimeout.Flag: a little less than the test waits, so that this script reports its own error.
const timeoutMs = 950 * Number(process.env.CONTROLPLANE_TEST_TIMEOUT_SECONDS || 300);
context.setDefaultTimeout(timeoutMs);
const errors = [];
const requested = [];
context.on("weberror", (failure) => errors.push(failure.error().message));
context.on("console", (message) => message.text().includes("Content Security Policy") && errors.push(message.text()));
context.on("request", (request) => requested.push(request.url()));
// Serves scripts and styles from a checkout's directory Assets, so that a change needs no build.
if (process.env.DASHBOARD_ASSETS) {
  const root = process.env.DASHBOARD_ASSETS;
  const files = new Map(readdirSync(root, { recursive: true }).map((file) => [basename(file), `${root}/${file}`]));
  await context.route("**/assets/**", (route) => {
    // The libraries are only in the binary.
    const path = files.get(basename(route.request().url()));
    return path ? route.fulfill({ path }) : route.continue();
  });
}
let page = await context.newPage();

const commands = {
  // Reloads the page, even if only the fragment differs.
  async open(address) {
    const url = new URL(address, page.url()).href;
    await page.goto("about:blank");
    await page.goto(url);
  },
  see: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
  find: (selector) => page.locator(selector).first().waitFor({ state: "attached" }),
  gone: (selector) => page.locator(selector).first().waitFor({ state: "detached" }),
  click: (selector) => page.locator(selector).first().click(),
  fill: (selector, text) => page.locator(selector).fill(text),
  type: (text) => page.keyboard.type(text),
  press: (key) => page.keyboard.press(key),
  resize: (width) => page.setViewportSize({ ...desktop, width: Number(width) }),
  picture: (name) => directory
    && page.screenshot({ path: `${directory}/${name}.png`, fullPage: true, clip: { ...desktop, x: 0, y: 0, height: 1150 } }),
  focus: (selector) => page.locator(selector).first().focus(),
  // Opens the current page again until there are so many tabs, or closes the last ones. The last becomes current.
  async tabs(count) {
    while (context.pages().length < Number(count)) await (await context.newPage()).goto(page.url());
    for (const extra of context.pages().slice(Number(count))) await extra.close();
    page = context.pages().at(-1);
  },
  async "find-in-all"(selector) {
    for (const tab of context.pages()) await tab.locator(selector).first().waitFor({ state: "attached" });
  },
  // Drags across an element, between two fractions of its width.
  async drag(selector, from, to) {
    await page.locator(selector).hover();
    const { x, y, width, height } = await page.locator(selector).boundingBox();
    await page.mouse.move(x + width * from, y + height / 2);
    await page.mouse.down();
    await page.mouse.move(x + width * to, y + height / 2, { steps: 3 });
    await page.mouse.up();
  },
  // Takes the browser's six connections with endless responses, so that the next request has to wait.
  occupy: () => page.evaluate(async () => {
    const { signal } = window.occupying = new AbortController();
    const headers = { Authorization: `Bearer ${localStorage.session}` };
    window.held = await Promise.all([1, 2, 3, 4, 5, 6].map((one) => fetch(`/live?at=/apply&${one}`, { headers, signal })));
  }),
  release: () => page.evaluate(() => window.occupying.abort()),
  // Starts a reverse proxy that passes no WebSocket.
  proxy: (port, upstream) => new Promise((listening) => createServer((request, response) => {
    const { upgrade, connection, ...headers } = request.headers;
    const options = { host: "127.0.0.1", port: upstream, path: request.url, method: request.method, headers };
    const forwarded = send(options, (result) => result.pipe(response.writeHead(result.statusCode, result.headers)));
    request.pipe(forwarded.on("error", () => response.destroy()));
  }).listen(Number(port), "127.0.0.1", listening)),
  "not-loaded": (name) => assert.deepEqual(requested.filter((url) => url.includes(name)), []),
  // Waits until the visible text of an element matches a regular expression.
  async match(selector, pattern) {
    const deadline = Date.now() + timeoutMs;
    while (!new RegExp(pattern, "s").test(await page.locator(selector).innerText())) {
      assert.ok(Date.now() < deadline, `no match in: ${await page.locator(selector).innerText()}`);
      await page.evaluate(() => new Promise((resolve) => setTimeout(resolve, 100)));
    }
  },
  async style(selector, property, value) {
    // A redraw can detach the element, which then has no style.
    let found = null;
    while (found === null) {
      found = await page.locator(selector).first()
        .evaluate((node, name) => node.isConnected ? getComputedStyle(node)[name] : null, property);
    }
    assert.equal(found, value);
  },
  async drop(file) {
    const dataTransfer = await page.evaluateHandle(([bytes, name]) => {
      const transfer = new DataTransfer();
      transfer.items.add(new File([new Uint8Array(bytes)], name));
      return transfer;
    }, [[...readFileSync(file)], basename(file)]);
    await page.dispatchEvent("body", "drop", { dataTransfer });
  },
  async download(selector, file) {
    const [download] = await Promise.all([page.waitForEvent("download"), commands.click(selector)]);
    await download.saveAs(file);
  },
  // Runs axe-core in light and dark, and checks that the page fits a phone. Saves screenshots if a directory was given.
  async audit(name) {
    await page.evaluate(readFileSync(resolve("axe-core/axe.min.js"), "utf8"));
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      if (directory) await page.screenshot({ path: `${directory}/${name}-${colorScheme}.png`, fullPage: true });
      const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ["violations"] }));
      const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
      assert.deepEqual(serious.map(({ id, nodes }) => `${colorScheme}: ${id} at ${nodes[0].html.slice(0, 200)}`), []);
    }
    await page.setViewportSize({ width: 390, height: 800 });
    for (const colorScheme of directory ? ["dark", "light"] : []) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${directory}/${name}-phone-${colorScheme}.png`, fullPage: true });
    }
    const width = await page.evaluate(() => document.scrollingElement.scrollWidth);
    await page.setViewportSize(desktop);
    assert.ok(width <= 390, `the page is ${width} px wide`);
  },
  // Serves the sample page, with the SignalR client that the tests have installed.
  serve(sample, port) {
    const client = "node_modules/@microsoft/signalr/dist/browser/signalr.min.js";
    const files = { "/": `${sample}/index.html`, "/board.js": `${sample}/board.js`, [`/${client}`]: resolve(client.slice(13)) };
    return new Promise((listening) => createServer(({ url }, response) => {
      response.writeHead(files[url] ? 200 : 404, { "Content-Type": url.endsWith(".js") ? "text/javascript" : "text/html" });
      response.end(files[url] && readFileSync(files[url]));
    }).listen(Number(port), "127.0.0.1", listening));
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  if (line === "end") break;
  const [, verb, ...rest] = line.split(" ");
  try {
    await commands[verb](...rest.join(" ").split(" | "));
    assert.deepEqual(errors.splice(0), []);
    assert.equal(await page.locator(".injected").count(), 0, "a user's text became markup");
    console.log(`done ${line}`);
  } catch (error) {
    const text = `${error.message} ${errors} — the page shows: ${(await page.innerText("body")).slice(0, 3000)}`;
    console.log(`FAILED ${line}: ${text.replaceAll("\n", " ")}`);
  }
}

await browser.close();
process.exit();
