using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>The effects that concern all runs. No effect may block or call the <see cref="Supervisor"/>.</summary>
public interface ISupervisorEffects
{
    /// <summary>
    /// Queues a write of <see cref="Supervisor.GetState"/>, whose result goes to <see cref="Supervisor.OnSaved"/>. Later events, starts
    /// and stops wait for that write, except the stops that an expiry calls for. Requests may share one write.
    /// </summary>
    void Save();

    /// <summary>Queues an event for the daemon. It is lost if none is connected.</summary>
    void Send(KeeperEvent keeperEvent);

    void Log(string line);
}
