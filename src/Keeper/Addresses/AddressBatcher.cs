using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>The steps in the start of one virtual IP.</summary>
/// <param name="ProbeAsync">Probes for a duplicate, requests the guard before its first wait, and completes with both.</param>
/// <param name="TryAssign">Returns the assignment to add now, or null if another host may have the address.</param>
/// <param name="OnAdded">Gets the assignment and the kernel's answer to it: 0 or an errno.</param>
internal sealed record AddressStart(Func<Task> ProbeAsync, Func<AddressAssignment?> TryAssign, Action<AddressAssignment, int> OnAdded);

/// <summary>
/// Starts the virtual IPs that are requested together with one nftables transaction, one wait for duplicates and one netlink batch. An
/// address that fails or has to wait longer leaves its batch. Thread-safe.
/// </summary>
internal sealed class AddressBatcher(InterfaceMonitor interfaces, AddressGuardWorker guards)
{
    private readonly Lock _gate = new();
    private Queue<Member>? _joining;   // Null unless a batch still takes members.

    private sealed class Member(AddressStart steps)
    {
        public AddressStart Steps => steps;

        public TaskCompletionSource<bool> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Exception? Error { get; set; }

        public AddressAssignment? Assignment { get; set; }

        /// <summary>Runs a step, unless an earlier one has failed.</summary>
        public void Try(Action step)
        {
            try
            {
                if (Error is null) step();
            }
            catch (Exception e)
            {
                Error = e;
            }
        }
    }

    /// <summary>Runs the steps, and throws what they throw. Returns false if the address has been probed, but not assigned.</summary>
    public Task<bool> StartAsync(AddressStart steps)
    {
        var member = new Member(steps);
        lock (_gate)
        {
            if (_joining is null) Task.Run(RunBatchAsync).StopProcessOnFailure("starting virtual IPs");
            (_joining ??= []).Enqueue(member);
        }

        return member.Done.Task;
    }

    private async Task RunBatchAsync()
    {
        List<Member> members = [];
        List<Task> probes = [];

        // Joining takes much less time than probing, so the queue runs empty only after the last of the simultaneous starts.
        using (guards.PostponeChanges())
        {
            while (TakeMember() is { } member)
            {
                members.Add(member);
                probes.Add(ProbeAsync(member));
            }
        }

        await Task.WhenAll(probes);
        foreach (var member in members) member.Try(() => member.Assignment = member.Steps.TryAssign());
        Add(members.FindAll(static member => member.Assignment is not null));

        // Only now, so that the reports and the monitoring of the first addresses do not delay the last.
        foreach (var member in members)
        {
            if (member.Error is { } error) member.Done.SetException(error);
            else member.Done.SetResult(member.Assignment is not null);
        }
    }

    private Member? TakeMember()
    {
        lock (_gate)
        {
            if (_joining is { Count: > 0 }) return _joining.Dequeue();
            _joining = null;
            return null;
        }
    }

    private static async Task ProbeAsync(Member member)
    {
        try
        {
            await member.Steps.ProbeAsync();
        }
        catch (Exception e)
        {
            member.Error = e;
        }
    }

    private void Add(List<Member> members)
    {
        List<(Member Member, AddressAssignment Assignment, AddressAddition Addition)> prepared = [];
        foreach (var member in members)
        {
            if (member.Assignment is { } assignment) member.Try(() => prepared.Add((member, assignment, assignment.PrepareAddition())));
        }

        var errnos = interfaces.AddAddresses(prepared.ConvertAll(static each => each.Addition));
        foreach (var (index, (member, assignment, _)) in prepared.Index())
            member.Try(() => member.Steps.OnAdded(assignment, errnos[index]));
    }
}
