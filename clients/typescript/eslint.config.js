import js from '@eslint/js'
import globals from 'globals'
import tseslint from 'typescript-eslint'
import width from '../../scripts/eslint-width.mjs'

export default tseslint.config(
  { ignores: ['dist', 'src/schema.ts'] },
  js.configs.recommended,
  width,
  ...tseslint.configs.recommended,
  { files: ['src/{capabilities,codec,connect,direct,directmedia,media,stall,watch}.ts'], rules: { '@typescript-eslint/ban-ts-comment': ['error', { 'ts-ignore': 'allow-with-description' }] } },
  { files: ['**/*.mjs'], languageOptions: { globals: globals.node } },
)
