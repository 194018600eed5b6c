using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Grpc.Unix;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

public sealed class RoleAssignmentsTests
{
    private const uint DaemonUserId = 990;

    private static readonly LocalAccounts Accounts = new(
        [
            "root:x:0:0:root:/:/bin/sh", "alice:x:1000:1000::/:/bin/sh", "bob:x:1001:1001::/:/bin/sh", "not a line", "bad:x:-1:0::/:",
            "dup:x:7:7::/:", "dup:x:8:8::/:",
        ],
        ["root:x:0:", "ops:x:50:alice,bob", "dev:x:51:"]);

    [Fact]
    public void By_default_only_root_and_the_daemons_user_have_a_role_and_it_is_admin()
    {
        var assignments = CreateAssignments();

        Assert.Equal(Role.Admin, assignments.ResolveRole(CreateProcessCaller(0)).Role);
        Assert.Equal(Role.Admin, assignments.ResolveRole(CreateProcessCaller(DaemonUserId)).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(CreateProcessCaller(1000)).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(new ApiCaller.Certificate(["a"])).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(new ApiCaller.Anonymous()).Role);
    }

    [Fact]
    public void Users_and_groups_match_by_name_or_id_and_the_reason_names_the_matching_entry()
    {
        var assignments = CreateAssignments(
            (Role.App, "user:alice"), (Role.Read, "user:1001"), (Role.Operate, "group:ops"), (Role.Admin, "group:51"));

        Assert.Equal(Role.App, assignments.ResolveRole(CreateProcessCaller(1000)).Role);
        Assert.Equal("api.roles[0] lists user:alice", assignments.ResolveRole(CreateProcessCaller(1000)).Reason);
        Assert.Equal(Role.Read, assignments.ResolveRole(CreateProcessCaller(1001)).Role);
        Assert.Equal(Role.Operate, assignments.ResolveRole(CreateProcessCaller(1002, 50)).Role);
        Assert.Equal(Role.Operate, assignments.ResolveRole(CreateProcessCaller(1002, 1002, 7, 50)).Role);
        Assert.Equal(Role.Admin, assignments.ResolveRole(CreateProcessCaller(1002, 1002, 50, 51)).Role);
    }

    [Fact]
    public void Certificate_names_never_match_user_grants_and_users_never_match_certificate_grants()
    {
        var assignments = CreateAssignments((Role.Admin, "user:alice"), (Role.Operate, "cert:bob"), (Role.Read, "others"));

        Assert.Equal(Role.Unspecified, assignments.ResolveRole(new ApiCaller.Certificate(["alice"])).Role);
        Assert.Equal(Role.Read, assignments.ResolveRole(CreateProcessCaller(1001)).Role);
        Assert.Equal(Role.Operate, assignments.ResolveRole(new ApiCaller.Certificate(["x", "BOB"])).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(new ApiCaller.Certificate([])).Role);
    }

    [Fact]
    public void Certificate_wildcard_matches_every_certificate_and_no_local_user()
    {
        var assignments = CreateAssignments((Role.Read, "cert:*"));

        Assert.Equal(Role.Read, assignments.ResolveRole(new ApiCaller.Certificate(["whoever"])).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(CreateProcessCaller(1000)).Role);
        Assert.False(assignments.AllowsOtherUsers);
    }

    [Fact]
    public void Unknown_user_and_group_names_match_nobody_and_are_reported_as_unresolved()
    {
        var assignments = CreateAssignments(
            (Role.Admin, "user:carol"), (Role.Admin, "group:nobodies"), (Role.Admin, "user:bad"), (Role.Read, "user:dup"));

        Assert.Equal(["user:carol", "group:nobodies", "user:bad"], assignments.UnresolvedGrants.Select(grant => grant.Text));
        Assert.Equal(Role.Read, assignments.ResolveRole(CreateProcessCaller(7)).Role);
        Assert.Equal(Role.Unspecified, assignments.ResolveRole(CreateProcessCaller(8)).Role);
    }

    /// <summary>
    /// Checks every subset of eight grants, for each kind of caller, against a one-line model: the result is the highest role among the
    /// matching grants.
    /// </summary>
    [Fact]
    public void The_role_is_the_highest_that_any_matching_entry_grants()
    {
        (Role Role, string Text)[] all =
        [
            (Role.Read, "others"), (Role.App, "user:alice"), (Role.Operate, "group:ops"), (Role.Admin, "user:1001"),
            (Role.Read, "cert:*"), (Role.App, "cert:a.example"), (Role.Operate, "cert:spiffe://x/b"), (Role.Admin, "group:dev"),
        ];
        (ApiCaller Caller, string[] Matches)[] callers =
        [
            (CreateProcessCaller(1000), ["others", "user:alice"]),
            (CreateProcessCaller(1000, 50), ["others", "user:alice", "group:ops"]),
            (CreateProcessCaller(1001, 1001, 51), ["others", "user:1001", "group:dev"]),
            (new ApiCaller.Certificate(["a.example"]), ["cert:*", "cert:a.example"]),
            (new ApiCaller.Certificate(["spiffe://x/b", "a.example"]), ["cert:*", "cert:a.example", "cert:spiffe://x/b"]),
            (new ApiCaller.Anonymous(), []),
        ];
        for (var set = 0; set < 1 << all.Length; set++)
        {
            (Role Role, string Text)[] chosen = [.. all.Where((_, index) => (set & (1 << index)) != 0)];
            var assignments = CreateAssignments(chosen);
            foreach (var (caller, matches) in callers)
            {
                var expected = chosen.Where(each => matches.Contains(each.Text))
                    .Select(each => each.Role)
                    .DefaultIfEmpty(Role.Unspecified)
                    .Max();
                Assert.Equal(expected, assignments.ResolveRole(caller).Role);
            }
        }
    }

    private static RoleAssignments CreateAssignments(params (Role Role, string Text)[] grants) =>
        new(grants.Select((each, index) => RoleGrant.Parse(each.Role, each.Text, $"api.roles[{index}]")!), Accounts, DaemonUserId);

    private static ApiCaller.Process CreateProcessCaller(uint user, uint? group = null, params uint[] groups) =>
        new(new UnixPeer(77, user, group ?? user), groups);
}
