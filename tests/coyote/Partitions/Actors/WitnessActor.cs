using Membership.Daemon.Witness;
using Membership.Witness;

namespace Membership.Partitions.Actors;

/// <summary>Runs the real <see cref="WitnessClusterState"/>, which decides which partition gets the witness's vote.</summary>
internal sealed class WitnessActor : HostActor
{
    private readonly OrderedDictionary<ulong, int> _hostsOfSessions = [];
    private WitnessClusterState? _witness;
    private PersistedWitnessGrant? _disk;
    private WitnessOutbox _outbox = new();
    private (PersistedWitnessGrant Record, Instant EndsAt)? _write;
    private bool _hasCrashed;

    protected override Instant NextTimer => VirtualTime.Earlier(_witness?.NextDeadline ?? Instant.Never, _write?.EndsAt ?? Instant.Never);

    // The first run began long before the cluster, so it is past its startup wait.
    protected override void StartDaemon() => _witness = new WitnessClusterState(_hasCrashed ? Now : new Instant(0), _disk);

    protected override void KillDaemon(bool losesPower) => (_witness, _outbox, _write, _hasCrashed) = (null, new(), null, true);

    protected override void Step(IReadOnlyList<Event> received)
    {
        if (_witness is null) return;
        foreach (var packet in received.OfType<Traffic>().SelectMany(traffic => traffic.Packets).Cast<ReportToWitness>())
        {
            if (TryAccept(_witness, packet)) continue;
            _witness.CloseSession(packet.Session);
            Transmit(new AnswerFromWitness(Host, packet.From, packet.Session, null));
        }

        foreach (var reset in received.OfType<ConnectionReset>())
        {
            foreach (var session in _hostsOfSessions.Where(session => session.Value == reset.Host)) _witness.CloseSession(session.Key);
        }

        var responses = _witness.Evaluate(Now, out var record);
        if (record is not null && record.Epoch != _disk?.Epoch) Log($"votes for ring {record.Ring}");
        Respond(_outbox.Submit(responses, record));
        if (_write is { } write && write.EndsAt <= Now)
        {
            (_disk, _write) = (write.Record, null);
            Respond(_outbox.OnSaved(write.Record));
        }

        if (_outbox.UnsavedRecord is { } unsaved) _write ??= (unsaved, Now + TimeSpan.FromMilliseconds(Choose(1, 1, 1, 1500)));
    }

    private void Respond(IReadOnlyList<WitnessSessionResponse> responses)
    {
        foreach (var response in responses)
            Transmit(new AnswerFromWitness(Host, _hostsOfSessions[response.Session], response.Session, WitnessCodec.ToProto(response)));
    }

    private bool TryAccept(WitnessClusterState witness, ReportToWitness packet)
    {
        var report = WitnessCodec.FromProto(packet.Report, packet.Hello, out var error) ?? throw new InvalidDataException(error);
        if (_hostsOfSessions.TryAdd(packet.Session, packet.From) && witness.OpenSession(Now, packet.Session, packet.Hello) is not null)
            return false;
        return witness.IsSessionCurrent(packet.Session)
            && witness.RecordNodeReport(Now, packet.Session, packet.Report.Number, report, packet.Report.GrantEpoch) is null;
    }
}
