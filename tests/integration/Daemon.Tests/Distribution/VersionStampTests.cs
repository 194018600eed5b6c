using System.Text;
using Membership.Settings;

namespace Membership.Daemon.Tests.Distribution;

/// <summary>Tests that the version stamp can be written and read without changing anything else in a file.</summary>
public sealed class VersionStampTests
{
    private const string Stamp = "# mbr: version 7 draft 0123abcd (a copy that keeps this line cannot undo a later change)";

    [Theory]
    [InlineData("a: 1\n", $"{Stamp}\na: 1\n")]
    [InlineData("a: \u00e4", $"{Stamp}\na: \u00e4")]
    [InlineData("\ufeffa: 1\r\n", $"\ufeff{Stamp}\r\na: 1\r\n")]
    [InlineData("# mbr: version 3\na: 1\rb: 2\r", $"{Stamp}\na: 1\rb: 2\r")]
    [InlineData("a: 1\n# mbr: version 3\nb: 2\n# mbr: version 4\n", $"{Stamp}\na: 1\nb: 2\n")]
    [InlineData("a: |\n  # mbr: version 3\n", $"{Stamp}\na: |\n  # mbr: version 3\n")]
    public void Stamp_replaces_earlier_ones_and_keeps_all_other_bytes(string text, string expected)
    {
        var (file, stamp) = (Encoding.UTF8.GetBytes(text), new VersionStamp(7, "0123abcd"));

        var stamped = stamp.WriteTo(file);

        Assert.Equal(Encoding.UTF8.GetBytes(expected), stamped);
        Assert.Equal(stamp, VersionStamp.Find(stamped));
        Assert.True(VersionStamp.HaveSameContent(file, stamped));
        Assert.False(VersionStamp.HaveSameContent(file, [.. stamped, (byte)'#']));
    }
}
