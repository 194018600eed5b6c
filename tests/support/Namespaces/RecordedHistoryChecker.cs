using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Invariants;
using Membership.Links;
using Membership.Totem;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>Merges the recordings of several daemons into one history and checks it against the same invariants as the simulator.</summary>
public static class RecordedHistoryChecker
{
    /// <summary>Returns the invariant violations in the recordings, or an empty list if there are none.</summary>
    /// <remarks>
    /// Each recording covers one daemon incarnation and starts after that daemon did. All timestamps come from the host's monotonic clock.
    /// </remarks>
    public static IReadOnlyList<Violation> Check(IReadOnlyList<RingRecorder> recorders)
    {
        var checker = new HistoryChecker(new HistoryOptions { AllIncarnationsObserved = false, RecoveriesRecorded = false });
        var streams = new List<(int Incarnation, IReadOnlyList<RecordedEvent> Events)>();
        foreach (var recorder in recorders)
        {
            var self = new NodeId((ushort)recorder.Node);
            var name = ConvertMembers(recorder.Views[0]).Single(member => member.Node == self);
            streams.Add((checker.AddIncarnation(name, joinsLate: true, recordsSends: false), recorder.Events));
        }

        var merged = streams.SelectMany(stream => stream.Events.Select((item, place) => (item.Event.TNs, stream.Incarnation, place, item)))
            .OrderBy(entry => entry.TNs).ThenBy(entry => entry.Incarnation).ThenBy(entry => entry.place);
        foreach (var (at, incarnation, _, item) in merged) AddEvent(checker, incarnation, at, item);
        checker.RunFinalChecks(new HistoryEnding());
        return checker.Violations;
    }

    private static void AddEvent(HistoryChecker checker, int incarnation, long at, RecordedEvent item)
    {
        if (item.Event.EventCase == RingEvent.EventOneofCase.View)
        {
            checker.RecordViewInstall(incarnation, at, JsonHistoryReader.ParseViewId(item.Event.View.Id), ConvertMembers(item.Event.View));
            return;
        }

        var message = item.Event.Message;
        var level = message.Level == V1.DeliveryLevel.Safe ? Totem.DeliveryLevel.Safe : Totem.DeliveryLevel.Agreed;
        var delivery = new Delivery(JsonHistoryReader.ParseRingId(item.RingId), new Seq(message.Seq), (int)message.Index,
            new NodeId((ushort)message.Sender), ParseIncarnationId(item.IncarnationId), message.Counter, level, (byte)message.Service);
        checker.RecordDelivery(incarnation, at, delivery, MemoryMarshal.Read<ulong>(message.Sha256.Span), (int)message.Size);
    }

    private static List<Totem.ViewMember> ConvertMembers(V1.View view) =>
        [.. view.Members.Select(member => new Totem.ViewMember(new NodeId((ushort)member.Node), ParseIncarnationId(member.Boot)))];

    private static ulong ParseIncarnationId(string text) => ulong.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
}
