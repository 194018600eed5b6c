using Membership.Dlm;

namespace Membership.Virtual;

/// <summary>A simulated lock client, as seen by its host and by the invariant checks. It either acts at random (<see cref="LockProgram"/>) or is scripted.</summary>
internal interface ILockProgram
{
    /// <summary>The number of locks that this client has held.</summary>
    int Grants { get; }

    /// <summary>Returns the mode in which the client may currently use the named lock, or null if it may not use the lock.</summary>
    LockMode? Holds(string name);

    /// <summary>Returns true if the given session of the given daemon run belongs to this client.</summary>
    bool Is(Host daemon, uint session, int generation);

    /// <summary>Handles a lock event from the client's daemon.</summary>
    void Hear(LockEvent news);

    /// <summary>Makes the client release its locks and request no more.</summary>
    void End();

    /// <summary>Simulates a power loss of the client's host. The client loses all its state and notifies nobody.</summary>
    void LosePower();
}
