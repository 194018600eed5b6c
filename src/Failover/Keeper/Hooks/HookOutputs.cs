using Membership.Keeper.Processes;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Hooks;

/// <summary>
/// The output pipe of each hook. It is read for as long as the keeper runs, and reopened by the next keeper, because a command may have
/// left a server in the background that would block on a full pipe. Thread-safe.
/// </summary>
internal sealed class HookOutputs(OutputFolders folders)
{
    private const string Extension = ".hook";

    private readonly Dictionary<string, ServiceOutput> _outputs = [];

    /// <summary>Resumes reading the pipes of earlier keepers.</summary>
    public void Reopen()
    {
        foreach (var path in folders.ListPipes("*" + Extension)) Open(Path.GetFileNameWithoutExtension(path));
    }

    /// <summary>Returns the hook's pipe, which the caller must not dispose.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public ResourceOutputPipe Open(string hook)
    {
        lock (_outputs)
        {
            if (_outputs.TryGetValue(hook, out var output)) return output.LogPipe;
            var pipe = folders.OpenLogged(hook + Extension, hook);
            _outputs[hook] = new ServiceOutput(pipe);
            return pipe;
        }
    }
}
