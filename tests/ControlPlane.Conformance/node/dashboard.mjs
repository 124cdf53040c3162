// Drives the dashboard in a real Chromium.
// usage: node dashboard.mjs CHROMIUM LOGIN-LINK DIRECTORY
// Reads commands from the test on standard input, one per line after its number, and responds to each with
// `done NUMBER COMMAND in N ms` or `FAILED NUMBER COMMAND: why`.
//   see TEXT            waits until the page shows it
//   open PATH           opens a page
//   paint PATH          opens a page, and waits until its content has been drawn
//   find SELECTOR       waits until the page has such an element
//   hover TEXT          moves the pointer to a link
//   press KEY           presses a key
//   click LABEL         presses a button
//   click-link TEXT     follows a link
//   follow SELECTOR     clicks an element
//   at PATH             waits until the address is this one
//   type TEXT           types
//   back-to TEXT        moves the time back until the page shows it
//   fits                nothing is wider than a phone
//   judged              axe-core finds nothing serious, in light and in dark
//   inspect             once the page is live: it fits, passes axe-core, and has no element from users' markup
//   inspect-tabs        opens and inspects every page of the side bar's tabs
//   absent TEXT         the page does not contain it, not even hidden
//   choose OPTION       selects an option in the page's first drop-down list
//   log-in LINK         logs in as another user
//   picture NAME        saves a screenshot in DIRECTORY
import { createRequire } from "node:module";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const [executablePath, link, folder] = process.argv.slice(2);
// As TestTimeout.Flag: a little less than the test waits, so that this script reports its own error.
const timeoutMs = 950 * Number(process.env.CONTROLPLANE_TEST_TIMEOUT_SECONDS || 300);
const waitOptions = { timeout: timeoutMs };
const browser = await chromium.launch({
  executablePath,
  args: ["--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});
// The tests' identity provider has a certificate from their own CA.
const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1280, height: 900 } });
const page = await context.newPage();
const mistakes = [];
page.on("pageerror", (error) => mistakes.push(error.message));
page.on("console", (message) => { if (message.text().includes("Content Security Policy")) mistakes.push(message.text()); });

// By address, the shapes of the elements that axe-core has seen.
const judgedShapes = new Map();

// An element's shape is the tags and classes of itself and its ancestors. Runs in the page.
function listShapes() {
  const shapeOf = (element) => element ? `${shapeOf(element.parentElement)} ${element.tagName}.${element.classList}` : "";
  return [...new Set([...document.querySelectorAll("body *")].map(shapeOf))];
}

const commands = {
  see: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(waitOptions),
  open: (path) => page.goto(new URL(path, link).href),
  async paint(path) {
    await commands.open(path);
    await page.waitForFunction(() => document.querySelector("#map .cell"), null, waitOptions);
    await page.evaluate(() => new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn))));
  },
  find: (selector) => page.locator(selector).first().waitFor(waitOptions),
  hover: (text) => page.getByRole("link", { name: text }).first().hover(waitOptions),
  press: (key) => page.keyboard.press(key),
  click: (label) => page.getByRole("button", { name: label }).first().click(waitOptions),
  "click-link": (text) => page.getByRole("link", { name: text }).first().click(waitOptions),
  follow: (selector) => page.locator(selector).first().click(waitOptions),
  at: (path) => page.waitForURL((url) => url.pathname + url.search === path, waitOptions),
  type: (text) => page.keyboard.type(text),
  async "back-to"(text) {
    const deadline = Date.now() + waitOptions.timeout;
    await page.locator("#time").focus();
    while (!(await page.getByText(text).first().isVisible())) {
      if (Date.now() > deadline) throw new Error("it was never there");
      for (let second = 0; second < 3; second++) await page.keyboard.press("ArrowLeft");
      // A historical page is rendered in one update and does not change afterward.
      await page.waitForFunction(() => document.getElementById("moment").textContent.includes("as of"), null, waitOptions);
      await page.getByText(text).first().waitFor({ timeout: 1_000 }).catch(() => {});
    }
  },
  async fits() {
    await page.setViewportSize({ width: 390, height: 800 });
    const width = await page.evaluate(() => document.scrollingElement.scrollWidth);
    await page.setViewportSize({ width: 1280, height: 900 });
    if (width > 390) throw new Error(`the page is ${width} px wide`);
  },
  async judged() {
    const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
    if (!await page.evaluate(() => "axe" in window)) await page.evaluate(axe);
    // Only colors differ between the two schemes.
    for (const [colorScheme, options] of [["dark", { runOnly: ["color-contrast", "link-in-text-block"] }], ["light", {}]]) {
      await page.emulateMedia({ colorScheme });
      const violations = await page.evaluate(
        async (options) => (await window.axe.run({ ...options, resultTypes: ["violations"] })).violations, options);
      const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
      if (serious.length > 0) {
        throw new Error(`${colorScheme}: ${serious.map(({ id, nodes }) => `${id} at ${nodes[0].html.slice(0, 200)}`).join("; ")}`);
      }
    }
  },
  async inspect() {
    await page.locator("#moment *").first().waitFor({ ...waitOptions, state: "attached" });
    if (await page.locator("x-injected, [x-injected]").count() > 0) throw new Error("a user's text became markup");
    await commands.fits();
    // axe-core takes seconds, and another user often gets the same page, or a part of it.
    const shapes = await page.evaluate(listShapes);
    const known = judgedShapes.get(page.url()) ?? new Set();
    if (shapes.some((shape) => !known.has(shape))) await commands.judged();
    judgedShapes.set(page.url(), new Set([...known, ...shapes]));
  },
  async "inspect-tabs"() {
    const paths = await page.locator("#tabs a").evaluateAll((links) => links.map((one) => one.pathname));
    if (paths.length === 0) throw new Error("the page has no tabs");
    for (const path of paths) {
      await commands.open(path);
      await commands.inspect().catch((error) => { throw new Error(`${path}: ${error.message}`); });
    }
  },
  async absent(text) {
    if ((await page.content()).includes(text)) throw new Error("the page contains it");
  },
  choose: (option) => page.locator("main select").first().selectOption(option, waitOptions),
  async "log-in"(address) {
    await page.goto("about:blank");
    await page.goto(address);
    await commands.find("#state:text-is('live')");
  },
  picture: (name) => page.screenshot({ path: `${folder}/${name}.png` }),
};

await page.goto(link);
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "end") break;
  const [, verb, ...rest] = line.split(" ");
  try {
    const start = performance.now();
    await commands[verb](rest.join(" "));
    if (mistakes.length > 0) throw new Error(`the page's script: ${mistakes.join("; ")}`);
    console.log(`done ${line} in ${Math.round(performance.now() - start)} ms`);
  } catch (error) {
    console.log(`FAILED ${line}: ${error.message.replaceAll("\n", " ")} — the page shows: ${(await page.innerText("body")).replaceAll("\n", " ").slice(0, 3000)}`);
  }
}

await browser.close();
process.exit();
