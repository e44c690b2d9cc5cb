package mesh

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCeilingsOfTags(t *testing.T) {
	c, err := CeilingsOfTags(map[string]string{SubscriberCeilingTag: " 800\r\n", PublisherCeilingTag: "0", "team": "kb"})
	require.NoError(t, err)
	require.Equal(t, Ceilings{Subscriber: 800, Publisher: MaxCeiling}, c)

	for text, problem := range map[string]string{
		"63": "which audio needs", "-1": "which audio needs", "1000001": "to 1000000", "1.5M": "whole number", "": "whole number",
		"99999999999999999999": "whole number",
	} {
		_, err = CeilingsOfTags(map[string]string{PublisherCeilingTag: text})
		require.ErrorContains(t, err, problem, text)
	}
	for _, key := range []string{"meridian.subscriber_kbps", "Meridian.publisher_kbit", CeilingAttribute} {
		_, err = CeilingsOfTags(map[string]string{key: "500"})
		require.ErrorContains(t, err, "are spelt", key)
	}
}

func TestLowerCeilingWins(t *testing.T) {
	own, err := CeilingsOfAttributes(map[string]string{CeilingAttribute: "300"})
	require.NoError(t, err)
	require.Equal(t, Ceilings{300, 200}, Ceilings{Publisher: 200}.Within(own).Within(Ceilings{Subscriber: 900}))
	require.Zero(t, Ceilings{}.Within(Ceilings{}))
}

func TestMisspeltCeilingAttribute(t *testing.T) {
	for _, key := range []string{"meridian.max_kbits", "Meridian.max_kbit", SubscriberCeilingTag} {
		_, err := CeilingsOfAttributes(map[string]string{key: "500"})
		require.ErrorContains(t, err, "is spelt "+CeilingAttribute, key)
	}
	_, err := CeilingsOfAttributes(map[string]string{"meridian.max_kbits": "", "app.kbit": "x"})
	require.NoError(t, err, "deleting one, and an app's own")
}
