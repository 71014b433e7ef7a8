// Drives a browser through the console, and collects what goes wrong on its pages.
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'

const names = ['chromium', 'chromium-browser', 'google-chrome']

function findBrowser() {
  const folders = (process.env.PATH ?? '').split(delimiter)
  const found = process.env.CHROMIUM ??
    folders.flatMap((f) => names.map((n) => join(f, n))).find((path) => existsSync(path))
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
 * With SHOTS=FOLDER, shoot keeps pictures of a page: light on a desk, and dark on a phone.
 * @param {import('playwright-core').Page} page @param {string} name
 */
export async function shoot(page, name) {
  for (const [colorScheme, width] of process.env.SHOTS ? [['dark', 390], ['light', 1360]] : []) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 800 })
    await page.waitForTimeout(500)
    await page.screenshot({ path: join(process.env.SHOTS, `${name}-${colorScheme}.png`) })
  }
}
