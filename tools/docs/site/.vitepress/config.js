// The configuration of VitePress. scripts/docs/build-site.ts writes the folder `pages`.
import { readFileSync } from 'node:fs'

const sidebars = JSON.parse(readFileSync(new URL('../pages/sidebars.json', import.meta.url)))

/** Splits Chinese text into words too. VitePress copies this function's source into the page. */
function tokenize(text) {
  const segments = new Intl.Segmenter('zh', { granularity: 'word' }).segment(text)
  return [...segments].filter((one) => one.isWordLike).map((one) => one.segment)
}

// oxlint-disable-next-line import/no-default-export -- VitePress requires it.
export default {
  title: 'Settee',
  srcDir: 'pages',
  outDir: 'dist',
  locales: {
    root: { label: 'English', lang: 'en' },
    zh: { label: '简体中文', lang: 'zh-CN' },
  },
  themeConfig: {
    // Only some pages have a translation, so the language switch leads to the index.
    i18nRouting: false,
    sidebar: sidebars,
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch: { options: { tokenize } } } },
  },
  markdown: {
    html: false,
    attrs: { disable: true },
    // The anchors that GitHub gives, so that the same links work in both places.
    anchor: {
      slugify: (title) =>
        title
          .toLowerCase()
          .replaceAll(/[^\p{L}\p{N}\p{M}_ -]/gu, '')
          .replaceAll(' ', '-'),
    },
    config(markdown) {
      // Vue would evaluate `{{ … }}` in inline code.
      const renderCode = markdown.renderer.rules.code_inline
      markdown.renderer.rules.code_inline = (...args) =>
        renderCode(...args).replace('<code', '<code v-pre')
    },
  },
}
