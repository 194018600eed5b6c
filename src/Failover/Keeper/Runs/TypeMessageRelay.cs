using Membership.Keeper.Balancing;
using Membership.Keeper.Copies;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>Passes messages about agents' attributes, routers, unit gates, hooks, copies and balancers to and from the daemon.</summary>
internal sealed class TypeMessageRelay(ActiveDaemon daemon, KeeperServices services, BalancerType balancers)
{
    /// <summary>Starts to forward events, and restores the previous keeper's routers.</summary>
    public void Start(Action onWarningsChanged)
    {
        services.Node.Attributes.Changed += SendAttributes;
        services.Node.Warnings.Changed += onWarningsChanged;
        services.Routers.WarningsChanged += onWarningsChanged;
        services.HookFailures.Changed += onWarningsChanged;
        services.Routers.Restore();
        services.Node.Durable.Requested += daemon.LockAndSend;
        services.Copies.StatusChanged += SendCopyStatus;
        balancers.Observed += daemon.LockAndSend;
    }

    public IEnumerable<ScanWarning> ListWarnings() =>
        [.. services.Node.Warnings.GetAll(), .. services.Routers.Warnings, .. services.HookFailures.Warnings];

    /// <summary>Executes a command, unless it is for another part of the keeper. The caller holds the lock.</summary>
    public void Dispatch(KeeperCommand command)
    {
        switch (command)
        {
            case KeeperCommand.SetClusterState cluster: services.Node.SetCluster(cluster); break;
            case KeeperCommand.SetRouters routers: services.Routers.Configure(routers); break;
            case KeeperCommand.SetUnitGates gates: services.UnitGates.Configure(gates); break;
            case KeeperCommand.SetHookCondition hook: services.Hooks.SetCondition(hook); break;
            case KeeperCommand.OrderCopy order: services.Copies.Dispatch(order); break;
            case KeeperCommand.SetBalancers definitions: balancers.Configure(definitions); break;
            case KeeperCommand.AttributeAnswer answer: services.Node.Durable.OnAnswer(answer); break;
        }
    }

    /// <summary>Sends the current state to a daemon that has just connected.</summary>
    public void SendState()
    {
        SendAttributes();
        foreach (var copy in services.Copies.All) SendCopyStatus(copy);
        foreach (var request in services.Node.Durable.ListUnanswered()) daemon.Send(request);
    }

    // Both methods read the state under the lock, so that the daemon never gets an older one after a newer one.
    private void SendAttributes()
    {
        lock (daemon.Gate) daemon.Send(new KeeperEvent.TransientAttributes(services.Node.Attributes.GetValues()));
    }

    private void SendCopyStatus(IRoleCopy copy)
    {
        lock (daemon.Gate)
        {
            if (copy.Status is { } status) daemon.Send(status);
        }
    }
}
