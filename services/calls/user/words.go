package user

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// plainLetters replaces the letters that people type for each other, and that Unicode does not decompose.
var plainLetters = strings.NewReplacer(
	"ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i", "ς", "σ",
	"ٱ", "ا", "ى", "ي", "ی", "ي", "ک", "ك", "ة", "ه", "ـ", "",
)

const arabicArticle = "ال"

// Words returns the words of a text without case and accents. Each Chinese character is a word, since such names have no spaces.
func Words(text string) []string {
	var plain strings.Builder
	for _, r := range strings.ToLower(norm.NFKD.String(text)) {
		switch {
		case unicode.In(r, unicode.Mn, unicode.Cf):
		case unicode.Is(unicode.Han, r):
			plain.WriteString(" " + string(r) + " ")
		case strings.ContainsRune(`-.,'’"()/@،`, r):
			plain.WriteByte(' ')
		default:
			plain.WriteRune(r)
		}
	}
	return strings.Fields(plainLetters.Replace(plain.String()))
}

// NameWords returns the words by whose beginnings a name is found. An Arabic word is also found without its article.
func NameWords(name string) []string {
	words := Words(name)
	for _, w := range words {
		if rest, ok := strings.CutPrefix(w, arabicArticle); ok && rest != "" {
			words = append(words, rest)
		}
	}
	return words
}

// HasName reports whether each of some Words begins a word of the user's name.
func (u *User) HasName(beginnings []string) bool {
	words := NameWords(u.Name)
	return !slices.ContainsFunc(beginnings, func(b string) bool {
		return !slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, b) })
	})
}
