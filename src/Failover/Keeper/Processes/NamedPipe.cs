using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>Opens the keeper's end of a named pipe (FIFO) that child processes open by path.</summary>
internal static class NamedPipe
{
    /// <summary>The pipe capacity, the largest that the kernel allows any user. Memory is used only while the pipe holds data.</summary>
    private const int CapacityBytes = 1 << 20;

    /// <summary>
    /// Opens the pipe, creating it if necessary. It is also opened for writing, so that reads do not hit end-of-file when a child closes
    /// it.
    /// </summary>
    /// <exception cref="ResourceException">The pipe cannot be created or opened.</exception>
    public static int Open(string path)
    {
        if (FileCalls.MakeFifo(path, FileCalls.OwnerOnlyFileMode) != 0 && Libc.Errno != Libc.Eexist)
            throw new ResourceException($"cannot create the pipe {path}: {Libc.Describe(Libc.Errno)}");
        var pipe = FileCalls.Open(path, FileCalls.ReadWrite | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0);
        if (pipe < 0) throw new ResourceException($"cannot open the pipe {path}: {Libc.Describe(Libc.Errno)}");
        FileCalls.SetPipeCapacity(pipe, CapacityBytes);
        return pipe;
    }
}
