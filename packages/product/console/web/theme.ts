/**
 * The design tokens of the console: warm neutral colours, one teal for interactive elements, and
 * other colours only for statuses. antd turns the tokens into CSS variables, which the style sheets
 * use too, so this is the only file that defines colours.
 */
import { theme, type ThemeConfig } from 'antd'

/** The CSS class that defines the theme variables; `main.tsx` sets it on the root element. */
export const themeClass = 'settee'

const sharedTokens = {
  fontFamily:
    'system-ui, -apple-system, "Segoe UI", Roboto, "PingFang SC", "Hiragino Sans GB", ' +
    '"Microsoft YaHei", "Noto Sans CJK SC", sans-serif',
  fontFamilyCode: 'ui-monospace, "SF Mono", "Cascadia Mono", Menlo, Consolas, monospace',
  fontSize: 14,
  borderRadius: 8,
  controlHeight: 34,
}

const lightTokens = {
  colorPrimary: '#17717c',
  colorInfo: '#17717c',
  colorLink: '#126069',
  colorSuccess: '#2c7a4b',
  colorWarning: '#9a5c09',
  colorError: '#b5382c',
  colorTextBase: '#1d2423',
  colorTextSecondary: '#56615f',
  colorTextPlaceholder: '#6d7875',
  colorBgBase: '#ffffff',
  colorBgLayout: '#f6f5f1',
  colorBorder: '#d5d4cb',
  colorBorderSecondary: '#e8e6de',
}

const lightOutline = '#858d8a'
const darkOutline = '#7f8b88'

const darkTokens = {
  colorPrimary: '#4fb3be',
  colorInfo: '#4fb3be',
  colorLink: '#7accd5',
  colorSuccess: '#63b884',
  colorWarning: '#dba24a',
  colorError: '#ea7b6f',
  colorTextBase: '#e9ecea',
  colorTextSecondary: '#a3adaa',
  colorTextPlaceholder: '#8f9a97',
  colorBgBase: '#181d1d',
  colorBgLayout: '#111515',
  colorBgContainer: '#181d1d',
  colorBgElevated: '#202626',
  colorBorder: '#364040',
  colorBorderSecondary: '#283030',
}

/**
 * @param hasMotion false if the user prefers reduced motion. The style sheet then switches transitions
 *   off, and antd must not wait for their end, or a button would keep its spinner for ever.
 */
export function createTheme(isDark: boolean, hasMotion: boolean): ThemeConfig {
  return {
    algorithm: isDark ? theme.darkAlgorithm : theme.defaultAlgorithm,
    cssVar: { prefix: 'settee', key: themeClass },
    token: { ...sharedTokens, ...(isDark ? darkTokens : lightTokens), motion: hasMotion },
    components: {
      // White text would be hard to read on the light teal of the dark scheme.
      Button: {
        primaryShadow: 'none',
        defaultShadow: 'none',
        ...(isDark && { primaryColor: darkTokens.colorBgLayout }),
      },
      // An unselected radio button needs a contrast of 3:1 against its background.
      Radio: { colorBorder: isDark ? darkOutline : lightOutline },
    },
  }
}
