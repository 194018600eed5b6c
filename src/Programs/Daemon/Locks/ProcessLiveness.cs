namespace Membership.Daemon.Locks;

/// <summary>Checks through /proc whether a local process is still running.</summary>
internal static class ProcessLiveness
{
    /// <summary>Returns true if the process has exited, including a zombie that its parent has not reaped yet.</summary>
    public static bool HasExited(int processId)
    {
        try
        {
            // Other threads can outlive the main thread, so the process has exited only when all its threads have.
            return Directory.GetDirectories($"/proc/{processId}/task").All(static thread => HasThreadExited(thread));
        }
        catch (DirectoryNotFoundException)
        {
            return true;
        }
    }

    private static bool HasThreadExited(string thread)
    {
        try
        {
            var text = File.ReadAllText($"{thread}/stat");
            return text[text.LastIndexOf(')') + 2] is 'Z' or 'X';   // proc(5): pid (name) state; the name may itself contain parentheses
        }
        catch (IOException)
        {
            return true;   // ESRCH: the thread exited during the read
        }
    }
}
