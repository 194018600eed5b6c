using Membership.Cli.Configuration;
using Membership.Configuration;

namespace Membership.Cli.Setup;

/// <summary>Examines a state directory from outside the daemon.</summary>
internal static class NodeState
{
    /// <summary>Returns true if a daemon has left anything in the directory.</summary>
    public static bool Exists(string stateDirectory)
    {
        try
        {
            return new[] { stateDirectory, Path.Join(stateDirectory, LocalVersions.PrivateSubdirectory) }
                .SelectMany(static directory => new[] { directory, Path.Join(directory, "configurations") })
                .Where(Directory.Exists)
                .SelectMany(Directory.EnumerateFiles)
                .Any(static file => !Path.GetFileName(file).Contains(RestoreFile.Suffix, StringComparison.Ordinal));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", stateDirectory), ("detail", error.Message));
        }
    }
}
