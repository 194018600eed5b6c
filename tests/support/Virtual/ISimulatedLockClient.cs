using Membership.Dlm;

namespace Membership.Virtual;

/// <summary>
/// A simulated lock client, as seen by its host and by the invariant checks. It either acts at random (<see cref="RandomLockClient"/>) or
/// is scripted.
/// </summary>
internal interface ISimulatedLockClient
{
    /// <summary>The number of locks that this client has held.</summary>
    int GrantCount { get; }

    /// <summary>Returns the mode in which the client may currently use the named lock, or null if it may not use the lock.</summary>
    LockMode? GetHeldMode(string name);

    /// <summary>Returns true if the given session of the given daemon run belongs to this client.</summary>
    bool OwnsSession(SimulatedHost daemon, uint session, int generation);

    /// <summary>Handles a lock event from the client's daemon.</summary>
    void HandleEvent(LockEvent lockEvent);

    /// <summary>Makes the client release its locks and request no more.</summary>
    void Stop();

    /// <summary>Simulates a power loss of the client's host. The client loses all its state and notifies nobody.</summary>
    void LosePower();
}
