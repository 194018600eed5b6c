using System.Globalization;

namespace Membership.Grpc.Unix;

/// <summary>How <c>mbr</c> and the page server interpret the path of the daemon's socket, and which users may serve it.</summary>
public static class DaemonSocket
{
    /// <summary>The socket of the system's daemon.</summary>
    public const string DefaultPath = "/run/membership/api.sock";

    /// <summary>The environment variable with a user ID that the daemon may run as, besides root and the current user.</summary>
    public const string UserVariable = "MBR_DAEMON_UID";

    /// <summary>Converts an absolute or relative path to the endpoint of a client.</summary>
    public static string ToEndpoint(string path) => path is ['/', ..] ? path : $"./{path}";

    /// <summary>Returns the user that <see cref="UserVariable"/> names, if it is set.</summary>
    /// <exception cref="FormatException">The value is not a number. The message is a clause for the operator.</exception>
    public static IReadOnlyCollection<uint> ReadTrustedUsers(Func<string, string?> environment)
    {
        ArgumentNullException.ThrowIfNull(environment);
        if (environment(UserVariable) is not { Length: > 0 } text) return [];
        return uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var user)
            ? [user]
            : throw new FormatException($"{UserVariable} is \"{text}\", which is not a numeric user ID");
    }
}
