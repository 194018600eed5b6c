namespace Membership.Client;

/// <summary>An object that is kept identical in several processes, by applying the same commands in the same order.</summary>
/// <remarks>The parameterless constructor creates the empty state.</remarks>
/// <typeparam name="TSelf">The implementing class.</typeparam>
/// <typeparam name="TResult">The result of a command, which its writer receives.</typeparam>
public interface IReplicatedState<TSelf, out TResult> where TSelf : class, IReplicatedState<TSelf, TResult>, new()
{
    /// <summary>Applies a committed command. It must be quick and deterministic: no clock, random numbers or I/O.</summary>
    /// <remarks>
    /// Never runs concurrently with a read or with <see cref="Save"/>. An exception goes to the command's writer. If only some replicas
    /// throw, as when out of memory, they reload from the others, and the command has taken effect after all.
    /// </remarks>
    TResult Apply(ReadOnlySpan<byte> command);

    /// <summary>Quickly captures the state, and returns a function that writes that capture while <see cref="Apply"/> continues.</summary>
    /// <param name="format">The format to write, at most <see cref="ReplicaOptions.Format"/>.</param>
    Func<Stream, Task> Save(int format);

    /// <summary>Creates a state from the output of another replica's <see cref="Save"/>.</summary>
    /// <param name="source">The snapshot, which arrives while it is read. It cannot seek.</param>
    /// <param name="format">The format in which the snapshot was saved.</param>
    static abstract Task<TSelf> LoadAsync(Stream source, int format);
}
