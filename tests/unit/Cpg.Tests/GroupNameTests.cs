using System.Text;
using Xunit;

namespace Membership.Cpg.Tests;

/// <summary>Tests the validation of group names, and the weaker check for names received from other nodes.</summary>
public sealed class GroupNameTests
{
    [Theory]
    [InlineData("a")]
    [InlineData("orders")]
    [InlineData("a b")]
    [InlineData("größe")]
    [InlineData("\U0001F980")]
    [InlineData("<b>&\"'")]
    public void Ordinary_names_are_allowed(string name)
    {
        Assert.Null(GroupName.Validate(name));
        Assert.True(GroupName.IsWellFormed(Encoding.UTF8.GetBytes(name)));
    }

    [Theory]
    [InlineData("", "empty")]
    [InlineData(" a", "space")]
    [InlineData("a ", "space")]
    [InlineData("a\nb", "control character (U+000A) at position 2")]
    [InlineData("\u001b[31m", "control character (U+001B) at position 1")]
    [InlineData("a\u0085", "control character")]
    [InlineData("a\u200b", "format character (U+200B)")]
    [InlineData("\u202eabc", "format character")]
    [InlineData("a\u00a0b", "separator other than the space")]
    [InlineData("a\u2028b", "separator other than the space")]
    [InlineData("\ue000", "private-use character")]
    [InlineData("\u0378", "unassigned character")]
    [InlineData("\ufdd0", "unassigned character")]
    public void Misleading_or_terminal_unsafe_names_are_rejected_with_a_reason(string name, string expectedReason)
    {
        var error = GroupName.Validate(name);

        Assert.Contains(expectedReason, error, StringComparison.Ordinal);
        Assert.DoesNotContain(error!, char.IsControl); // not null: checked by Assert.Contains
    }

    [Fact]
    public void Unpaired_surrogate_is_rejected()
    {
        Assert.Contains("an unpaired surrogate (U+D800) at position 1", GroupName.Validate("\ud800"), StringComparison.Ordinal);
        Assert.Contains("an unpaired surrogate (U+DC00) at position 2", GroupName.Validate("a\udc00b"), StringComparison.Ordinal);
    }

    [Fact]
    public void Name_is_limited_to_255_bytes()
    {
        Assert.Null(GroupName.Validate(new string('a', 255)));
        Assert.Contains("256 bytes", GroupName.Validate(new string('a', 256)), StringComparison.Ordinal);
        Assert.Contains("258 bytes", GroupName.Validate(new string('ß', 129)), StringComparison.Ordinal);
        Assert.Contains("The maximum is 255", GroupName.Validate(new string('a', 1 << 20)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(new byte[0])]
    [InlineData(new byte[] { 0xC0, 0x80 })]
    [InlineData(new byte[] { 0xED, 0xA0, 0x80 })]
    [InlineData(new byte[] { 0xF5, 0x80, 0x80, 0x80 })]
    [InlineData(new byte[] { (byte)'a', 0xE2, 0x82 })]
    [InlineData(new byte[] { (byte)'a', 7 })]
    [InlineData(new byte[] { 0xC2, 0x85 })]
    public void Name_from_a_peer_is_rejected_if_empty_invalid_UTF8_or_with_control_characters(byte[] bytes) =>
        Assert.False(GroupName.IsWellFormed(bytes));

    [Fact]
    public void Unassigned_character_is_rejected_locally_but_accepted_from_a_peer()
    {
        // All members must accept or drop a join identically, even if their runtimes have different Unicode tables.
        Assert.NotNull(GroupName.Validate("\u0378"));
        Assert.True(GroupName.IsWellFormed("\u0378"u8));
    }

    [Fact]
    public void Names_sort_in_UTF8_byte_order()
    {
        string[] names = ["", "a", "aa", "b", "\uffe5", "\U0001F980", "\U0001F980a", "\ud7ff", "z", "ß"];
        var byBytes = names.OrderBy(name => Convert.ToHexString(Encoding.UTF8.GetBytes(name)), StringComparer.Ordinal).ToArray();

        Assert.Equal(byBytes, names.Order(Comparer<string>.Create(GroupName.Compare)));
    }
}
