using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Tests;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

/// <summary>Tests the links and sessions of the web page, their exchange between nodes, and the role of a session.</summary>
public sealed class LoginSessionsTests
{
    private static readonly LoginConfiguration Settings = new("10.0.0.0/24:7443", AllowsConfiguring: true, TimeSpan.FromHours(1));
    private static readonly LoginSession Alice = new() { User = "alice", Role = Role.Operate, Grant = "cert:alice" };
    private static readonly LoginSession Root = new() { User = "root", Role = Role.Admin, MayConfigure = true };

    private readonly ControlledClock _time = new();

    [Fact]
    public void Link_is_refused_after_its_use_its_expiry_or_a_revocation()
    {
        var node = CreateNode();
        var (used, late, cancelled) = (CreateLink(node, Root), CreateLink(node, Root), CreateLink(node, Alice));

        node.Revoke(static session => session.User == "alice");
        _time.Advance(LoginSessions.LinkLifetime - TimeSpan.FromSeconds(1));
        Assert.NotNull(node.Redeem(used));
        Assert.Null(node.Redeem(used));
        Assert.Null(node.Redeem(cancelled));
        _time.WallClockOffset = TimeSpan.FromHours(-1);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(node.Redeem(late));
    }

    [Fact]
    public void Sessions_and_links_stay_revoked_when_the_settings_are_removed_and_added_again()
    {
        var (node, absent) = (CreateNode(), CreateNode());
        var (token, link) = (LogIn(node, Root), CreateLink(node, Alice));
        absent.Merge(node.All);

        node.Settings = null;
        node.Settings = Settings;
        node.Merge(absent.All);

        Assert.Null(node.Authenticate(token).Session);
        Assert.Null(node.Redeem(link));
    }

    [Theory]
    [InlineData("n1", false)]
    [InlineData("n2", true)]
    public void Daemon_that_starts_without_the_settings_revokes_only_the_sessions_that_it_opened(string name, bool staysOpen)
    {
        var (earlier, restarted) = (CreateNode(), new LoginSessions(_time) { Settings = null });
        var token = LogIn(earlier, new LoginSession(Root) { Node = "n1" });

        restarted.Merge(earlier.All);
        restarted.RevokeIfDisabled(name);
        restarted.Settings = Settings;

        Assert.Equal(staysOpen, restarted.Authenticate(token).Session is not null);
    }

    [Fact]
    public void Session_follows_the_settings_and_expires()
    {
        var node = CreateNode();
        var token = LogIn(node, Root);

        Assert.True(node.Authenticate(token).Session?.MayConfigure);
        node.Settings = Settings with { AllowsConfiguring = false };
        Assert.False(node.Authenticate(token).Session?.MayConfigure);
        _time.Advance(Settings.SessionLifetime);
        Assert.Null(node.Authenticate(token).Session);
        Assert.Empty(node.All);
    }

    [Theory]
    [InlineData("open revoked")]
    [InlineData("revoked open")]
    [InlineData("open revoked open")]
    public void Revocation_wins_in_whatever_order_the_reports_arrive(string reports)
    {
        var (first, second) = (CreateNode(), CreateNode());
        var (ended, kept) = (LogIn(first, Alice), LogIn(first, Root));
        var open = first.All;
        first.Revoke(static session => session.User == "alice");

        foreach (var report in reports.Split(' ')) second.Merge(report == "open" ? open : first.All);

        Assert.Null(second.Authenticate(ended).Session);
        Assert.Equal("root", second.Authenticate(kept).Session?.User);
        Assert.Equal(first.All, second.All);
    }

    [Fact]
    public void Other_users_cannot_keep_root_from_logging_in()
    {
        var node = CreateNode();
        for (var count = 0; count < LoginSessions.PerUserMax; count++) LogIn(node, Alice);
        Assert.Null(node.CreateLink(Alice));
        while (node.All.Count < LoginSessions.TotalMax) LogIn(node, new LoginSession(Alice) { User = $"user{node.All.Count}" });

        Assert.Null(node.CreateLink(new LoginSession(Alice) { User = "bob" }));
        Assert.NotNull(node.Authenticate(LogIn(node, Root)).Session);
    }

    [Theory]
    [InlineData(Role.Admin, false, Role.Operate)]
    [InlineData(Role.Read, false, Role.Read)]
    [InlineData(Role.Unspecified, false, Role.Unspecified)]
    [InlineData(Role.Operate, true, Role.Read)]
    public void Session_has_no_more_than_its_entry_grants_now_and_only_reads_until_all_members_have_reported(
        Role granted, bool awaitsMembers, Role expected)
    {
        RoleGrant[] grants = granted == Role.Unspecified ? [] : [RoleGrant.Parse(granted, Alice.Grant, "api.roles")!];
        var roles = new RoleAssignments(grants, LocalAccounts.Read(), ownUser: 0);
        var node = CreateNode();
        node.CollectReports = () => !awaitsMembers;

        Assert.Equal(expected, roles.ResolveRole(node.Authenticate(LogIn(node, Alice))).Role);
    }

    private static string CreateLink(LoginSessions node, LoginSession user) => Assert.IsType<string>(node.CreateLink(user));

    private static string LogIn(LoginSessions node, LoginSession user) => Assert.NotNull(node.Redeem(CreateLink(node, user))).Token;

    private LoginSessions CreateNode() => new(_time) { Settings = Settings };
}
