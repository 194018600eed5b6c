using Membership.Dlm;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>The names that one client has been given. They are issued again when the cluster key changes.</summary>
internal sealed class LockSessionNames(LockSessionNameSigner signer, SessionId session)
{
    private ClusterKey _key = signer.ActiveKey;
    private SessionId? _chosenLease;

    public string IssueSessionName() => signer.Issue(session);

    /// <summary>Adds the names that the client lacks to the answer to a renewal.</summary>
    public void AddTo(LockTime time, SessionId? chosenLease)
    {
        if (signer.ActiveKey is var active && !ReferenceEquals(active, _key))
            (_key, _chosenLease, time.Session) = (active, null, IssueSessionName());
        if (chosenLease is { } lease && lease != _chosenLease) (_chosenLease, time.ChosenLease) = (lease, signer.Issue(lease));
    }
}
