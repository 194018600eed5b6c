using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>Closes podman's database to other users. It has the environment of each container, and podman leaves it readable.</summary>
/// <remarks>Only the storage directory protects it, which a distribution's tmpfiles.d entry or a user namespace opens.</remarks>
internal sealed class PodmanDatabase(Action<string> log)
{
    private const string FileName = "db.sql";

    private volatile string? _path;   // Asking podman is too slow for every start.
    private volatile string? _loggedError;

    /// <summary>A failure is only logged, because <c>podman info</c> also fails on hosts whose containers work.</summary>
    public async Task RestrictAsync(ContainerEngine engine, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            PrivateFile.Restrict(_path ??= Path.Join(await engine.FindStorageAsync(timeout, cancellationToken), FileName));
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            if (e.Message != _loggedError) log($"cannot close the database of podman to other users: {_loggedError = e.Message}");
        }
    }
}
