namespace Membership.Configuration;

/// <summary>The names of resource types that code outside the configuration parser also uses.</summary>
public static class ResourceTypeNames
{
    /// <summary>The type of a resource that is run by the user's own application, which connects to the daemon as a client.</summary>
    public const string Consumer = "consumer";
}
