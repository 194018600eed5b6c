using Membership.Configuration;
using Membership.Daemon.Tests.Problems;
using Membership.Failover.Tests;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests how the history describes a change of a resource.</summary>
public sealed class ChangedResourceSettingsTests
{
    [Theory]
    [InlineData("db unit=a", "db unit=b prefer=2,1 restarts=5", "unit=a restarts=3 prefer=none -> unit=b restarts=5 prefer=n2,n1")]
    [InlineData("db unit=a", "db unit=a health=80", "health.tcp=none -> health.tcp=localhost:80")]
    [InlineData("", "db unit=a", "none -> systemd")]
    [InlineData("db unit=a", "", "systemd -> none")]
    public void Only_the_changed_settings_are_listed(string before, string after, string expected)
    {
        var differences = ChangedResourceSettings.Compare(
            new ProblemFactsBuilder(2).Facts.Configuration, ResourceSpecParser.Parse(before), ResourceSpecParser.Parse(after));

        Assert.Equal($"resources.db: {expected}", ConfigurationDifferences.Format(Assert.Single(differences)));
    }
}
