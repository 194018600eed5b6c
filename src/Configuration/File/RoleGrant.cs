using Membership.V1;

namespace Membership.Configuration;

/// <summary>The kind of caller that an entry of <c>api.roles</c> applies to.</summary>
public enum GranteeKind
{
    /// <summary>A local user.</summary>
    User,

    /// <summary>The members of a local group.</summary>
    Group,

    /// <summary>The holder of a certificate.</summary>
    Certificate,

    /// <summary>All local users.</summary>
    Others,
}

/// <summary>One entry of <c>api.roles</c>.</summary>
/// <param name="Role">The role that is granted.</param>
/// <param name="Kind">The kind of caller that receives the role.</param>
/// <param name="Name">The user or group name or id, or the certificate name (<c>*</c> matches any). Empty for <c>others</c>.</param>
/// <param name="Path">The key path of the entry, such as <c>api.roles.operate[0]</c>.</param>
public sealed record RoleGrant(Role Role, GranteeKind Kind, string Name, string Path)
{
    /// <summary>The entry as it is written in the configuration file.</summary>
    public string Text => Kind switch
    {
        GranteeKind.User => $"user:{Name}",
        GranteeKind.Group => $"group:{Name}",
        GranteeKind.Certificate => $"cert:{Name}",
        _ => "others",
    };

    /// <summary>Parses <c>user:NAME</c>, <c>group:NAME</c>, <c>cert:NAME</c> or <c>others</c>. Returns null for any other text.</summary>
    public static RoleGrant? Parse(Role role, string text, string path)
    {
        if (text == "others") return new RoleGrant(role, GranteeKind.Others, "", path);
        var colon = text.IndexOf(':', StringComparison.Ordinal);
        if (colon < 0 || colon == text.Length - 1) return null;
        var name = text[(colon + 1)..];
        return text[..colon] switch
        {
            "user" => new RoleGrant(role, GranteeKind.User, name, path),
            "group" => new RoleGrant(role, GranteeKind.Group, name, path),
            "cert" => new RoleGrant(role, GranteeKind.Certificate, name, path),
            _ => null,
        };
    }
}
