using System.Reflection;

namespace Membership.Keeper;

/// <summary>The version of this build.</summary>
internal static class KeeperVersion
{
    /// <summary>The version without build metadata, as MAJOR.MINOR.PATCH.</summary>
    public static string Text { get; } =
        typeof(KeeperVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0]
            ?? "unknown";
}
