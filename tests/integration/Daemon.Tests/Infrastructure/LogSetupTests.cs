using Membership.Daemon.Infrastructure;

namespace Membership.Daemon.Tests.Infrastructure;

public sealed class LogSetupTests
{
    [Theory]
    [InlineData("9:4711", "socket:[4711]", true)]
    [InlineData("9:4711", "socket:[4712]", false)]
    [InlineData("9:4711", "/var/log/mine.log", false)]
    [InlineData("garbage", "socket:[4711]", false)]
    [InlineData(null, "socket:[4711]", false)]
    public void Journal_is_detected_only_if_the_output_is_the_journal_stream(string? variable, string output, bool isJournal) =>
        Assert.Equal(isJournal, LogSetup.IsJournal(variable, output));
}
