import js from '@eslint/js'
import globals from 'globals'
import tseslint from 'typescript-eslint'

export default tseslint.config(
  { ignores: ['dist', 'src/schema.ts'] },
  js.configs.recommended,
  ...tseslint.configs.recommended,
  { files: ['src/connect.ts', 'src/media.ts', 'src/stall.ts', 'src/watch.ts'], rules: { '@typescript-eslint/ban-ts-comment': ['error', { 'ts-ignore': 'allow-with-description' }] } },
  { files: ['**/*.mjs'], languageOptions: { globals: globals.node } },
)
