using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Membership.Client;
using Microsoft.AspNetCore.Http;

namespace Membership.AspNetCore.Sessions;

/// <summary>A session that is stored before its response starts, and that fails the request where Microsoft's only logs.</summary>
/// <remarks>
/// The middleware commits after the response, so the browser's next request can overtake the write. It also treats a session that cannot
/// be read as empty and drops its changes, so a logout would seem to succeed.
/// </remarks>
internal sealed class CommittingSession(ISession inner, IReplica cache) : ISession
{
    private ExceptionDispatchInfo? _failedCommit;
    private bool _hasFailedResponse;

    public bool IsAvailable => inner.IsAvailable;

    public string Id => Loaded.Id;

    public IEnumerable<string> Keys => Loaded.Keys;

    private ISession Loaded => inner.IsAvailable
        ? inner
        : throw new MembershipException(MembershipReason.NotPossibleNow, $"The session could not be read. {cache.Status.Description}");

    public bool TryGetValue(string key, [NotNullWhen(true)] out byte[]? value) => Loaded.TryGetValue(key, out value);

    public void Set(string key, byte[] value) => Loaded.Set(key, value);

    public void Remove(string key) => Loaded.Remove(key);

    public void Clear() => Loaded.Clear();

    public Task LoadAsync(CancellationToken cancellationToken = default) => inner.LoadAsync(cancellationToken);

    public async Task CommitAsync(CancellationToken cancellationToken = default)
    {
        if (_hasFailedResponse) return;   // Another attempt would only delay the error.
        try
        {
            _failedCommit = null;
            await inner.CommitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            _failedCommit = ExceptionDispatchInfo.Capture(failure);
            throw;
        }
    }

    /// <summary>Commits, unless a commit has just failed. An exception makes the server answer with status 500.</summary>
    public async Task OnResponseStartingAsync(HttpResponse response)
    {
        if (_failedCommit is null) await CommitAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _hasFailedResponse = _failedCommit is not null;

        // An error page already reports a failure.
        if (response.StatusCode < StatusCodes.Status500InternalServerError) _failedCommit?.Throw();
    }
}
