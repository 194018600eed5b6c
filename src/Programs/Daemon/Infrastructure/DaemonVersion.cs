using System.Reflection;

namespace Membership.Daemon.Infrastructure;

/// <summary>The product name and version of this build.</summary>
internal static class DaemonVersion
{
    /// <summary>The name of the OpenTelemetry meter and activity source.</summary>
    public const string Product = "Membership";

    /// <summary>The version number, such as 0.1.0.</summary>
    public static string Text { get; } =
        typeof(DaemonVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0]
            ?? "unknown";
}
