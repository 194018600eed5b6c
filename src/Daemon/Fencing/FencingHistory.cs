using System.Text.Json;
using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Fencing;

/// <summary>Records in the state directory which nodes were fenced, by which node and why.</summary>
/// <remarks>The records derive from the replicated state, so all nodes have the same history. A node that was absent has only what it learned when it rejoined.</remarks>
/// <param name="directory">The state directory.</param>
/// <param name="nameOf">Returns the name of a node.</param>
/// <param name="withNames">Replaces node ids in a message with node names.</param>
/// <param name="failed">Called when a read or write of the file fails.</param>
/// <param name="time">The clock for timestamps.</param>
internal sealed class FencingHistory(string directory, Func<NodeId, string> nameOf, Func<string, string> withNames, Action failed, TimeProvider time)
{
    /// <summary>The name of the history file in the state directory.</summary>
    public const string Name = "fencing-history";

    /// <summary>The maximum number of records. The oldest are dropped first.</summary>
    public const int EventsMax = 256;

    /// <summary>The maximum file size in bytes. A larger file was not written by this class and is ignored.</summary>
    private const int BytesMax = 4 * 1024 * 1024;

    /// <summary>How long the replicated state retains a fencing operation.</summary>
    private static readonly TimeSpan KnownFor = TimeSpan.FromHours(1);

    private List<SwitchedOff> _events = [];   // copy-on-write: a published list is never modified

    /// <summary>The recorded fencing operations, oldest first.</summary>
    public IReadOnlyList<SwitchedOff> Events => Volatile.Read(ref _events);

    private string Path => System.IO.Path.Combine(directory, Name);

    /// <summary>Loads the records that an earlier daemon run wrote. Invalid lines are skipped.</summary>
    public void Read()
    {
        try
        {
            if (new FileInfo(Path) is { Exists: true, Length: <= BytesMax }) Volatile.Write(ref _events, [.. File.ReadLines(Path).Select(Parse).OfType<SwitchedOff>().TakeLast(EventsMax)]);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            failed();
        }
    }

    /// <summary>Updates the history from each new resource state until cancelled.</summary>
    public Task RunAsync(ResourceHistory states, CancellationToken cancellationToken) => states.FollowAsync(Take, cancellationToken);

    /// <summary>Records fencing operations that have started, and the outcomes of those that have finished.</summary>
    public void Take(FailoverState state)
    {
        if (!state.IsPrimary) return;
        var events = Events.ToList();
        foreach (var machine in state.Machines)
        {
            foreach (var place in machine.Shots.Where(place => !events.Exists(shot => shot.IsAt(place)))) events.Add(New(machine, place, "", "", OutcomeOf(machine, place)));
            if (machine.Shooter is { } shooter && !events.Exists(shot => shot.IsAt(machine.ShotAt))) events.Add(New(machine, machine.ShotAt, nameOf(shooter), withNames(WhyOf(state, machine)), ""));
        }

        for (var index = 0; index < events.Count; index++)
        {
            if (events[index] is { Outcome: "" } open && !state.Machines.Any(machine => machine.Shooter is not null && open.IsAt(machine.ShotAt))) events[index] = open with { Outcome = OutcomeOf(state, open) };
        }

        if (events.Count == Events.Count && events.SequenceEqual(Events)) return;
        Volatile.Write(ref _events, [.. events.TakeLast(EventsMax)]);
        Write();
    }

    private SwitchedOff New(MachineState machine, Place place, string by, string why, string outcome) => new(time.GetUtcNow(), nameOf(machine.Node), by, why, outcome, place.Era, place.Step);

    /// <summary>Returns the outcome of a fencing operation. The replicated state has an outcome only for each node's latest operation.</summary>
    private string OutcomeOf(MachineState machine, Place place) =>
        machine.Shots[^1] == place && machine.Outcome.Length > 0 ? withNames(machine.Outcome) : "this node did not receive the result";

    private string OutcomeOf(FailoverState state, SwitchedOff open)
    {
        foreach (var machine in state.Machines)
        {
            if (machine.Shots.Where(open.IsAt).Cast<Place?>().FirstOrDefault() is { } place) return OutcomeOf(machine, place);
        }

        return time.GetUtcNow() - open.At < KnownFor ? "cancelled: the node rejoined first, or fencing was no longer required" : "this node did not receive the result"; 
    }

    /// <summary>Describes why a node had to be fenced, based on the state at the time of the decision.</summary>
    private static string WhyOf(FailoverState state, MachineState machine)
    {
        if (machine.IsWantedOff) return "requested by an operator";
        var stuck = state.Resources.Where(resource => resource.Owner == machine.Node && resource.State == ResourceState.Stopping).Select(static resource => resource.Spec.Name).ToList();
        if (stuck.Count > 0) return $"{Names.Of(stuck)} failed to stop on the node";
        var waiting = state.Resources.Where(resource => resource.LostWith == machine.Node && resource.Spec.Exclusive).Select(static resource => resource.Spec.Name).ToList();
        return waiting.Count > 0 ? $"the node was missing, and {Names.Of(waiting)} could not start elsewhere until it was fenced" : "the node was missing and may have held something that another node was waiting for";
    }

    private static SwitchedOff? Parse(string line)
    {
        try
        {
            return JsonSerializer.Deserialize(line, SwitchedOffJson.Default.SwitchedOff);
        }
        catch (JsonException)
        {
            return null;   // the line was truncated by a full disk or edited by hand
        }
    }

    private void Write()
    {
        try
        {
            File.Delete($"{Path}.new");
            using (var file = new StreamWriter(new FileStream($"{Path}.new", new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite })))
            {
                foreach (var shot in _events) file.WriteLine(JsonSerializer.Serialize(shot, SwitchedOffJson.Default.SwitchedOff));
            }

            File.Move($"{Path}.new", Path, overwrite: true);
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            failed();
        }
    }
}
