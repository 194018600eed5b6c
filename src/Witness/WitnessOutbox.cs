namespace Membership.Witness;

/// <summary>
/// Withholds one cluster's responses until the record on which they depend is on disk. Promises depend on no record, so they leave at
/// once, and a slow disk costs no node its lease (invariant I95).
/// </summary>
public sealed class WitnessOutbox
{
    private readonly SortedDictionary<ulong, WitnessSessionResponse> _withheld = [];   // the latest of each session

    /// <summary>The newest record, until it is on disk. The host writes one record at a time.</summary>
    public PersistedWitnessGrant? UnsavedRecord { get; private set; }

    /// <summary>Takes the results of <see cref="WitnessClusterState.Evaluate"/>, and returns the responses to send now.</summary>
    public IReadOnlyList<WitnessSessionResponse> Submit(IReadOnlyList<WitnessSessionResponse> responses, PersistedWitnessGrant? record)
    {
        UnsavedRecord = record ?? UnsavedRecord;
        if (UnsavedRecord is null) return responses;
        foreach (var response in responses) _withheld[response.Session] = response;
        return [.. responses.Where(static response => response.PromiseVotingNumber is not null).Select(KeepOnlyPromise)];
    }

    /// <summary>Handles a completed write, and returns the responses to send now.</summary>
    public IReadOnlyList<WitnessSessionResponse> OnSaved(PersistedWitnessGrant record)
    {
        if (!ReferenceEquals(record, UnsavedRecord)) return [];
        WitnessSessionResponse[] released = [.. _withheld.Values];
        _withheld.Clear();
        UnsavedRecord = null;
        return released;
    }

    /// <summary>Discards the response to a session that has ended.</summary>
    public void CloseSession(ulong session) => _withheld.Remove(session);

    private static WitnessSessionResponse KeepOnlyPromise(WitnessSessionResponse response) =>
        new(response.Session, response.Number, response.Ring, VoteDecision.Wait, 0, response.Lease, response.Hold,
            "waiting for the witness's disk to store the decision")
        {
            PromiseVotingNumber = response.PromiseVotingNumber,
        };
}
