using Membership.KeeperContract;
using Xunit;

namespace Membership.Supervision.Tests;

/// <summary>One random order of commands, results, expiries, failed writes and keeper restarts.</summary>
internal sealed class SupervisorSearch(Random random)
{
    private const int StepCount = 300;

    /// <summary>More than the number of actions that a run needs from any phase to its end.</summary>
    private const int FinalRounds = 10;

    private readonly TestHost _host = new();
    private ulong _lastNumber;

    public void Execute()
    {
        for (var step = 0; step < StepCount; step++) Step();
        foreach (var run in _host.Core.Runs) _host.Command(new KeeperCommand.Stop(run.Record.Name, run.Record.StartNumber));
        for (var round = 0; round < FinalRounds; round++)
        {
            _host.Tick(1000);
            _host.Flush();
            foreach (var resource in _host.Resources.Where(static each => each.Pending.Count > 0)) resource.Complete(resource.Pending[0]);
        }

        Assert.True(_host.Core.Runs.IsEmpty, "a run never ends");
        Assert.False(_host.Services.Any(static service => service.IsManagedAndAlive), "a service is left behind");
    }

    private void Step()
    {
        switch (random.Next(100))
        {
            case < 35: CompleteAction(); break;
            case < 55: _host.Flush(Pick(1, int.MaxValue)); break;
            case < 59: _host.Command(CreateStart()); break;
            case < 80: DisturbRun(); break;
            case < 88: _host.SetLease(Pick(0, 500, 5000, 50_000)); break;
            case < 91: _host.Pass(Pick(100, 1000)); break;
            case < 96: _host.Tick(Pick(1, 500, 3000)); break;
            case < 98: _host.IsDiskFull = random.Next(4) == 0; break;
            default: _host.RestartKeeper(); break;
        }
    }

    private void CompleteAction()
    {
        if (_host.Resources.Where(static each => each.Pending.Count > 0).ToArray() is not [_, ..] busy) return;
        var resource = Pick(busy);
        var action = Pick([.. resource.Pending]);
        if (action is TestAction.Release && resource.Pending.Contains(TestAction.Stop)) return;
        resource.Complete(action, random.Next(5) > 0 ? null : action switch
        {
            TestAction.ResolveClaims or TestAction.Start or TestAction.Adopt => new RunEvent.ActionFailed(RunFailureKind.StartFailed, "no"),
            TestAction.Check => new RunEvent.Checked(new HealthCheckResult(Pick(Enum.GetValues<Health>()), "bad")),
            TestAction.CheckDisk => new RunEvent.DiskChecked("in use"),
            TestAction.Stop => new RunEvent.StopFailed("busy"),
            TestAction.VerifyFreeze => new RunEvent.FreezeVerified(HasEscapedProcesses: true),
            _ => null,
        });
    }

    private void DisturbRun()
    {
        if (_host.Resources.Where(static each => each.Run.Phase is not RunPhase.Ended).ToArray() is not [_, ..] held) return;
        var resource = Pick(held);
        var (name, number) = (resource.Service.Name, resource.Service.Number);
        switch (random.Next(25))
        {
            case < 8: _host.Command(new KeeperCommand.SetExpiryPolicy(name, number, CreatePolicy())); break;
            case < 16: _host.Command(new KeeperCommand.Resume(name, number, PickExpiryCount())); break;
            case < 19: _host.Command(new KeeperCommand.SetHold(name, number, Pick(true, false))); break;
            case 19: _host.Command(new KeeperCommand.Stop(name, number) { IsSuperseded = Pick(true, false) }); break;
            case 20: _host.Command(new KeeperCommand.Abandon(name, number)); break;
            case 21: _host.Command(CreateStart() with { Continues = number }); break;
            case 22: resource.Service.IsFrozen = false; break;
            case 23: _host.Command(new KeeperCommand.SetChecks(number, new(name, "process", CreateSettings()))); break;
            default: _host.Report(resource.Run, new RunEvent.Exited("exited")); break;
        }
    }

    private string CreateSettings() => $$"""{"command":["/bin/a"],"check_interval_ms":{{Pick(1, 2)}}}""";

    private KeeperCommand.Start CreateStart() =>
        new(Pick("a", "b", "c"), ++_lastNumber, Pick("process", "mount"), CreateSettings(), 1000, PickExpiryCount(), Pick(true, false))
        {
            Claims = Pick<string[]?>(null, null, [TestResource.Claim.ToString()], []),
            IdleMountPoints = Pick<string[]?>(null, null, ["/data"]),
        };

    private LeaseExpiryPolicy CreatePolicy() =>
        new(Pick(Enum.GetValues<LeaseExpiryAction>()), Pick<long?>(1000, 10_000, null), Pick(true, false), []);

    /// <summary>A command may have waited in the socket since an earlier lease.</summary>
    private long PickExpiryCount() => _host.Now.ExpiryCount - Pick(0, 0, 0, 1);

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
}
