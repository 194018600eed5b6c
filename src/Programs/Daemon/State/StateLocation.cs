using Membership.Grpc.Unix;
using Membership.Linux;

namespace Membership.Daemon.State;

/// <summary>
/// Chooses where the state is kept. Some container platforms provide a world-writable volume whose mode the daemon may not change. The
/// state then goes into a private subdirectory.
/// </summary>
internal static class StateLocation
{
    /// <summary>Returns the given directory or its subdirectory. State that exists already is always found again.</summary>
    /// <exception cref="DaemonStartException">Another user has created the subdirectory.</exception>
    public static string Resolve(string directory) => Resolve(directory, UnixPeer.OwnUserId);

    /// <inheritdoc cref="Resolve(string)"/>
    public static string Resolve(string directory, uint user)
    {
        var inner = Path.Join(directory, "node");
        var isShared = FileStatus.Read(directory) is { } status && status.Owner != user
            && ((UnixFileMode)status.Mode).HasFlag(UnixFileMode.OtherWrite);
        if (HasState(directory) || !(isShared || HasState(inner))) return directory;
        return new DirectoryInfo(inner).LinkTarget is null && (FileStatus.Read(inner)?.Owner ?? user) == user
            ? inner
            : throw new DaemonStartException(
                ExitCode.BadStateDirectory,
                $"{inner}: the state directory is a link or is not owned by user {user}. Remove it, or choose another --state-dir.");
    }

    private static bool HasState(string directory) => File.Exists($"{directory}/ring.0") || File.Exists($"{directory}/ring.1");
}
