// Drives a browser through the console, and collects what goes wrong on its pages.
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'

const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const names = ['chromium', 'chromium-browser', 'google-chrome']

function findBrowser() {
  const folders = (process.env.PATH ?? '').split(delimiter)
  const found =
    process.env.CHROMIUM ?? folders.flatMap((f) => names.map((n) => join(f, n))).find((path) => existsSync(path))
  if (!found) {
    throw new Error('no Chromium: install it, or name it in CHROMIUM')
  }
  return found
}

export function launch() {
  return chromium.launch({ executablePath: findBrowser(), args: ['--disable-quic'] })
}

// openPage opens a page. Its errors are in page.troubles: whatever the console of the browser shows
// as an error, also what the Content-Security-Policy forbids.
export async function openPage(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1360, height: 800 }, ...options })
  const page = await context.newPage()
  page.setDefaultTimeout(60_000) // only for a page that hangs: the machine may be busy
  page.troubles = []
  page.on('pageerror', (e) => page.troubles.push(String(e)))
  page.on('console', (m) => {
    // an answer with an error is a line there, too; pages show such answers themselves
    if (m.type() === 'error' && !m.text().startsWith('Failed to load resource')) {
      page.troubles.push(m.text())
    }
  })
  return page
}

export async function login(page, broker) {
  await page.goto(broker.url)
  await page.getByLabel('Name').fill(broker.name)
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('link', { name: 'Overview' }).waitFor()
}

/**
 * openFeature goes to the page of a feature that is off, and so is not in the menu.
 * @param {import('playwright-core').Page} page @param {string} name
 */
export async function openFeature(page, name) {
  await page.getByRole('link', { name: 'More features' }).click()
  await page.getByRole('link', { name: `Open ${name}` }).click()
}

/**
 * clippedOn returns the tables that do not show all of their columns, or all of a column's title.
 * @param {import('playwright-core').Page} page @param {string} name @returns {Promise<string[]>}
 */
export async function clippedOn(page, name) {
  const clipped = await page
    .locator('.table, .grid-scroll, .grid-head > :not(:has(.hidden)), .grid-head button')
    .evaluateAll((all) =>
      all
        .filter((e) => e.scrollWidth > e.clientWidth)
        .map((e) => `${e.ariaLabel ?? e.textContent} lacks ${e.scrollWidth - e.clientWidth} px`),
    )
  return clipped.map((text) => `${name}: ${text}`)
}

/**
 * With SHOTS=FOLDER, shoot keeps pictures of a page: light on a desk, and dark on a phone.
 * @param {import('playwright-core').Page} page @param {string} name
 */
export async function shoot(page, name) {
  for (const [colorScheme, width] of process.env.SHOTS
    ? [
        ['dark', 390],
        ['light', 1360],
      ]
    : []) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 800 })
    await page.waitForTimeout(500)
    await page.screenshot({ path: join(process.env.SHOTS, `${name}-${colorScheme}.png`) })
  }
}

/**
 * flawsOf returns what is too wide or not accessible on a page that was opened with bypassCSP.
 * @param {import('playwright-core').Page} page @param {string} name @returns {Promise<string[]>}
 */
export async function flawsOf(page, name) {
  const found = []
  const wide = await page.evaluate(() =>
    Math.max(...[document.documentElement, document.querySelector('main')].map((e) => e.scrollWidth - e.clientWidth)),
  )
  if (wide > 0) {
    found.push(`${name}: ${wide} px too wide`)
  }
  await page.evaluate(axe)
  const { violations } = await page.evaluate(() => globalThis.axe.run())
  for (const v of violations.filter((v) => v.impact === 'serious' || v.impact === 'critical')) {
    found.push(
      `${name}: ${v.id}: ${v.nodes
        .slice(0, 3)
        .map((n) => n.html)
        .join('\n   ')}`,
    )
  }
  return found
}

/**
 * call sends a request to the admin API as the operator of a page.
 * @param {import('playwright-core').Page} page @param {string} path @param {object} body @param {string} method
 */
export function call(page, path, body, method = 'POST') {
  return page.evaluate(
    async ([path, body, method]) => {
      const answer = await fetch('api/v1/' + path, { method, headers: { 'content-type': 'application/json' }, body })
      const text = await answer.text()
      if (!answer.ok) {
        throw new Error(`${path}: ${text}`)
      }
      return text && JSON.parse(text)
    },
    [path, JSON.stringify(body), method],
  )
}
