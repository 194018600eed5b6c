using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Access;

/// <summary>A caller's role, with a description of the rule that granted it.</summary>
internal readonly record struct RoleDecision(Role Role, string Reason)
{
    /// <summary>The entry of <c>api.roles</c> that grants the role, or null if the caller needs none.</summary>
    public string? Grant { get; init; }
}

/// <summary>
/// Assigns roles to callers. Root and the daemon's own user are admins. Any other caller gets the highest role that an entry of
/// <c>api.roles</c> grants it.
/// </summary>
/// <remarks>Immutable and deterministic. There are no deny entries: a caller that no entry matches has no role.</remarks>
internal sealed class RoleAssignments
{
    private readonly uint _daemonUserId;
    private readonly List<(RoleGrant Grant, uint? Id)> _grants = [];

    /// <param name="accounts">Resolves user and group names to ids, once at construction.</param>
    public RoleAssignments(IEnumerable<RoleGrant> grants, LocalAccounts accounts, uint ownUser)
    {
        _daemonUserId = ownUser;
        Accounts = accounts;
        foreach (var grant in grants.OrderByDescending(grant => grant.Role))
        {
            var id = grant.Kind switch
            {
                GranteeKind.User => accounts.FindUserId(grant.Name),
                GranteeKind.Group => accounts.FindGroupId(grant.Name),
                _ => null,
            };
            if (grant.Kind is GranteeKind.User or GranteeKind.Group && id is null) UnresolvedGrants.Add(grant);
            else _grants.Add((grant, id));
        }
    }

    /// <summary>The local accounts that were used to resolve the grants.</summary>
    public LocalAccounts Accounts { get; }

    /// <summary>The user id of the page server's account, or null if this host lacks it.</summary>
    public uint? PageUserId => Accounts.FindUserId(ApiCaller.PageServer.Account);

    /// <summary>The grants whose user or group does not exist on this host. They match no caller.</summary>
    public List<RoleGrant> UnresolvedGrants { get; } = [];

    /// <summary>True if callers without credentials have the role app. Only a development daemon sets this.</summary>
    public bool AdmitsAnonymous { get; init; }

    /// <summary>True if local users other than root and the daemon's user may use the Unix socket.</summary>
    public bool AllowsOtherUsers => _grants.Exists(each => each.Grant.Kind != GranteeKind.Certificate);

    /// <summary>Returns the role of a caller and the rule that grants it.</summary>
    public RoleDecision ResolveRole(ApiCaller caller)
    {
        if (caller is ApiCaller.Browser browser) return ResolveRole(browser);
        if (caller is ApiCaller.PageServer) return new RoleDecision(Role.Unspecified, "api.roles does not apply to this account");
        if (AdmitsAnonymous && caller is ApiCaller.Anonymous) return new RoleDecision(Role.App, "the daemon runs with --dev --listen");
        if (caller is ApiCaller.Process { Peer.UserId: var user })
        {
            if (user == 0) return new RoleDecision(Role.Admin, "root is admin");
            if (user == _daemonUserId) return new RoleDecision(Role.Admin, "the daemon runs as this user");
        }
        foreach (var (grant, id) in _grants)
        {
            if (GrantMatchesCaller(grant, id, caller))
                return new RoleDecision(grant.Role, $"{grant.Path} lists {grant.Text}") { Grant = grant.Text };
        }
        return new RoleDecision(Role.Unspecified, "no entry in api.roles matches this caller");
    }

    /// <summary>Returns the role of a session, which is never higher than that which its entry grants now.</summary>
    public Role GetRole(LoginSession session)
    {
        // The entry is compared by its text, because the session may come from a node with other accounts.
        var granted = session.Grant.Length == 0
            ? Role.Admin
            : _grants.Select(static each => each.Grant).Concat(UnresolvedGrants).FirstOrDefault(grant => grant.Text == session.Grant)?.Role;
        return (Role)Math.Min((int)session.Role, (int)(granted ?? Role.Unspecified));
    }

    private RoleDecision ResolveRole(ApiCaller.Browser browser) => browser.Session is not { } session
        ? new RoleDecision(Role.Unspecified, "the session has expired or was revoked")
        : GetRole(session) is var role && role > Role.Read && browser.AwaitsMembers
        ? new RoleDecision(Role.Read, "the membership has just changed, and this node has yet to learn which sessions were revoked")
        : new RoleDecision(role, "a session has the role of its login, as far as api.roles still grants it");

    private static bool GrantMatchesCaller(RoleGrant grant, uint? id, ApiCaller caller) => (grant.Kind, caller) switch
    {
        (GranteeKind.User, ApiCaller.Process process) => process.Peer.UserId == id,
        (GranteeKind.Group, ApiCaller.Process process) => process.Peer.GroupId == id || process.Groups.Any(group => group == id),
        (GranteeKind.Others, ApiCaller.Process) => true,
        (GranteeKind.Certificate, ApiCaller.Certificate certificate) =>
            grant.Name == "*" || certificate.Names.Any(name => NamesMatch(name, grant.Name)),
        _ => false,
    };

    // DNS names and the scheme and host of a URI are case-insensitive. A CA that issues names differing only in case to different holders
    // is not supported.
    private static bool NamesMatch(string name, string granted) => name.Equals(granted, StringComparison.OrdinalIgnoreCase);
}
