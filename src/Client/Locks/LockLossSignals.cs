namespace Membership.Client;

/// <summary>The tokens that are cancelled when one holder loses its lock. Guarded by the session's lock.</summary>
/// <remarks>
/// The callbacks of one token run one after another. The tokens of an election or of <see cref="HeldLocks"/> therefore have sources of
/// their own and are not linked to <see cref="HeldLock.Lost"/>, where a blocking callback would delay them.
/// </remarks>
internal sealed class LockLossSignals
{
    private readonly List<CancellationTokenSource> _sources = [];
    private CancellationToken? _lostToken;

    /// <summary>All registered sources, in creation order.</summary>
    public IReadOnlyList<CancellationTokenSource> Sources => _sources;

    /// <summary>The token of <see cref="HeldLock.Lost"/>, or null if it has not been created yet.</summary>
    public CancellationToken? LostTokenIfCreated => _lostToken;

    /// <summary>Creates the token of <see cref="HeldLock.Lost"/>.</summary>
    public CancellationToken CreateLostToken() => (_lostToken = Add(new CancellationTokenSource())).Value;

    /// <summary>Registers another source and returns its token.</summary>
    public CancellationToken Add(CancellationTokenSource source)
    {
        _sources.Add(source);
        return source.Token;
    }
}
