using Membership.V1;

namespace Membership.Configuration;

/// <summary>The names of roles as they appear in the configuration and in messages.</summary>
public static class RoleText
{
    /// <summary>The roles that can be granted, lowest first.</summary>
    public static IReadOnlyList<Role> Grantable { get; } = [Role.Read, Role.App, Role.Operate, Role.Admin];

    /// <summary>Returns "read", "app", "operate" or "admin", or "none" for a caller without a role.</summary>
    public static string Format(Role role) => role == Role.Unspecified ? "none" : role.ToString().ToLowerInvariant();
}
