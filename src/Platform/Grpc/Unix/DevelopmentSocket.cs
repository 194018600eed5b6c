using System.Globalization;

namespace Membership.Grpc.Unix;

/// <summary>Locates the socket of the current user's development daemon (<c>membershipd --dev</c>).</summary>
/// <remarks>
/// A lock from a development daemon excludes nobody in a real cluster. The socket is therefore in the user's own directory, where no other
/// user can create it, and clients ignore it on a cluster node even while that node's daemon is down.
/// </remarks>
public static class DevelopmentSocket
{
    /// <summary>The name of the socket in the development daemon's directory.</summary>
    public const string FileName = "api.sock";

    /// <summary>Both paths outlive a restart of the daemon. An application's container has only the first.</summary>
    private static readonly string[] ClusterNodeMarkers = ["/run/membership", "/etc/membership/membership.yaml"];

    /// <summary>Returns the development daemon's default directory, or null without Linux or without a home directory.</summary>
    public static string? GetDirectory(Func<string, string?> environment)
    {
        ArgumentNullException.ThrowIfNull(environment);
        if (!OperatingSystem.IsLinux()) return null;
        // The user id separates users who share a home directory, as under sudo.
        var name = string.Create(CultureInfo.InvariantCulture, $"membership/dev-{UnixPeer.OwnUserId}");
        if (environment("XDG_STATE_HOME") is ['/', ..] state) return Path.GetFullPath(name, state);
        return environment("HOME") is ['/', ..] home ? Path.GetFullPath($".local/state/{name}", home) : null;
    }

    /// <summary>Returns the path at which clients look for a development daemon, or null if they must not use one.</summary>
    public static string? GetDiscoverablePath(Func<string, string?> environment) =>
        GetDirectory(environment) is { } directory && !ClusterNodeMarkers.Any(MayExist) ? Path.Combine(directory, FileName) : null;

    /// <summary>Returns the socket for a client that has no configured endpoint, or null to use the system daemon.</summary>
    public static string? Find(Func<string, string?> environment) =>
        GetDirectory(environment) is { } directory && File.Exists(Path.Combine(directory, FileName))
            ? GetDiscoverablePath(environment)
            : null;

    // Path.Exists would return false for a configuration in a directory that this user may not search.
    private static bool MayExist(string path)
    {
        try
        {
            _ = File.GetAttributes(path);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error is not (FileNotFoundException or DirectoryNotFoundException);
        }
    }
}
