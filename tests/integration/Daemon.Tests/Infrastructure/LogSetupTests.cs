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
    public void Lines_are_for_the_journal_only_where_the_output_leads_there(string? variable, string output, bool isJournal) => Assert.Equal(isJournal, LogSetup.IsJournal(variable, output));
}
