using System.Reflection;

namespace Membership.Keeper;

/// <summary>The version of this build.</summary>
internal static class KeeperVersion
{
    /// <summary>The version without build metadata, for example 0.1.0.</summary>
    public static string Text { get; } =
        typeof(KeeperVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0]
            ?? "unknown";
}
