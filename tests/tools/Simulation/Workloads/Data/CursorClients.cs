using Membership.Checkpoints;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Present and former lock holders that share one checkpoint, and the check of all their answers (I100 to I102).</summary>
/// <remarks>Each value names its write, and each write the one that it expects to replace. All answers must lie on one chain.</remarks>
internal sealed class CursorClients(SimulatedCluster world, SeededRandom random)
{
    private const string Name = "cursor";

    private static readonly Change Absent = new(new CheckpointRequest(CheckpointAction.Get, Name), Parent: null, Depth: 0, PowerCuts: 0);

    private readonly List<Change> _changes = [];
    private Change _latest = Absent;
    private ulong _latestVersion;
    private ulong _token = 1;
    private int _powerCutsAtLastAnswer;

    public int AcknowledgedCount { get; private set; }

    private int PowerCuts => world.PowerCutCount;

    public void Read(SimulatedHost host) => Submit(host, Absent.Request);

    /// <summary>Sends a write of the present holder, of a new one or of a former one, or repeats a recent request.</summary>
    public void Write(SimulatedHost host)
    {
        if (random.Chance(0.2) && _changes.Count > 0 && _changes[^(1 + random.Next(Math.Min(5, _changes.Count)))] is var earlier
            && earlier.PowerCuts == PowerCuts)
        {
            Submit(host, earlier.Request);
            return;
        }

        if (random.Chance(0.1)) _token++;
        var request = new CheckpointRequest(CheckpointAction.Put, Name)
        {
            Value = BitConverter.GetBytes(_changes.Count),
            ExpectedVersion = _latestVersion,
            Token = random.Chance(0.1) ? _token - 1 : _token,
            WriteId = (ulong)_changes.Count + 1,
        };
        _changes.Add(new Change(request, _latest, _latest.Depth + 1, PowerCuts));
        Submit(host, request);
    }

    private void Submit(SimulatedHost host, CheckpointRequest request)
    {
        var before = _latest;
        host.RequestCheckpoint(request, result =>
        {
            world.WriteTraceLine(host, $"checkpoint {request.Action} {request.WriteId}: {result.Outcome} {result.Wait?.Reason}");
            if (result.Wait is not null) return;
            Check(host, before, result.Entries.SingleOrDefault());
            if (request.Action == CheckpointAction.Put && result.Outcome == CheckpointOutcome.Done) AcknowledgedCount++;
        });
    }

    private void Check(SimulatedHost host, Change before, CheckpointEntry? entry)
    {
        var seen = entry is null ? Absent : _changes[BitConverter.ToInt32(entry.Value)];
        Require(seen.Includes(before), "I100", $"which lacks the earlier answer {before.Request.WriteId}");
        if (entry is not null && !_latest.Includes(seen))
        {
            Require(seen.Includes(_latest), "I100", $"which is a rival of {_latest.Request.WriteId}");
            Require(entry.Token >= _latest.Request.Token && entry.Version > _latestVersion, "I101", "whose token or version is too low");
            Require(seen.PowerCuts >= _powerCutsAtLastAnswer, "I102", "which an answer after a power loss had shown to be lost");
            (_latest, _latestVersion) = (seen, entry.Version);
        }

        _powerCutsAtLastAnswer = PowerCuts;

        void Require(bool holds, string id, string what)
        {
            if (!holds) throw new InvariantViolationException(id, $"node {host.Id} answers with write {seen.Request.WriteId}, {what}");
        }
    }

    private sealed record Change(CheckpointRequest Request, Change? Parent, int Depth, int PowerCuts)
    {
        public bool Includes(Change other) => Depth > other.Depth ? Parent?.Includes(other) == true : ReferenceEquals(this, other);
    }
}
