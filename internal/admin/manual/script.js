// @ts-check
const menu = /** @type {HTMLElement} */ (document.getElementById('menu'))

/**
 * A section that has moved to another page leaves its anchor behind, directly before a link to its
 * new place. The server never sees the anchor of an address, so the browser follows that link.
 * @returns {void}
 */
function followMovedSection() {
  const anchor = document.getElementById(location.hash.slice(1))
  const link = anchor?.nextSibling
  if (anchor instanceof HTMLAnchorElement && link instanceof HTMLAnchorElement) {
    location.replace(link.href)
  }
}

/** @returns {void} */
function scrollMenuToCurrentPage() {
  const current = menu.querySelector('[aria-current]')
  if (current instanceof HTMLElement) {
    menu.scrollTop = current.offsetTop - menu.clientHeight / 3
  }
}

/**
 * On a narrow screen, the open menu would cover the section that the reader has chosen.
 * @param {MouseEvent} event
 * @returns {void}
 */
function closeMenuAfterChoice(event) {
  if (event.target instanceof HTMLAnchorElement && menu.matches(':popover-open')) {
    menu.hidePopover()
  }
}

followMovedSection()
scrollMenuToCurrentPage()
addEventListener('hashchange', followMovedSection)
menu.addEventListener('toggle', scrollMenuToCurrentPage)
menu.addEventListener('click', closeMenuAfterChoice)
