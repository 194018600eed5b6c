namespace Membership.Keeper.Containers;

/// <summary>Ends containers that the run has not created itself. Only one that a keeper has created is deleted.</summary>
/// <remarks>Every method throws <see cref="ResourceException"/> if the engine fails.</remarks>
/// <param name="name">The name that the cluster gives the container.</param>
/// <param name="timeout">The time limit of each command.</param>
internal sealed class ContainerDisposal(ContainerEngine engine, ImageVolumes volumes, string name, TimeSpan timeout, Action<string> log)
{
    /// <summary>Makes sure that the engine does not run a container again. A foreign one keeps its name, so that scans find it.</summary>
    /// <param name="wasAdopted">The container has served as the resource, so its volumes have the resource's data.</param>
    public async Task EndAsync(string id, bool wasAdopted, CancellationToken cancellationToken)
    {
        if (await engine.FindDetailsAsync(id, name, timeout, cancellationToken) is not { } details) return;
        if (details.IsOwn)
        {
            await RemoveAsync(id, details, cancellationToken);
            return;
        }

        _ = await HaltAsync(id, details, cancellationToken);
        if (wasAdopted) await TryInheritAsync(id, cancellationToken);
    }

    /// <summary>Frees the name for a new container.</summary>
    public async Task FreeNameAsync(string id, CancellationToken cancellationToken)
    {
        if (await engine.FindDetailsAsync(id, name, timeout, cancellationToken) is not { } details) return;
        if (details.IsOwn)
        {
            log($"removing the leftover container {name} ({details.Status})");
            await RemoveAsync(id, details, cancellationToken);
            return;
        }

        // Under another name, no scan would notice that second copy.
        if (!await HaltAsync(id, details, cancellationToken))
            throw new ResourceException(
                $"container {name} was not created by the cluster, and its restart policy would start it at the next boot. "
                + "Save what you need of it, and remove it");
        var aside = $"{name}-replaced-{id[..12]}";
        await engine.RenameAsync(id, aside, timeout, cancellationToken);
        log($"container {name} was not created by the cluster, and is kept as {aside}");
    }

    /// <summary>Records the volumes of an adopted container. A failure is only logged, because the container itself keeps them.</summary>
    public async Task TryInheritAsync(string id, CancellationToken cancellationToken)
    {
        try
        {
            if (await engine.FindDetailsAsync(id, name, timeout, cancellationToken) is { } details)
                await InheritAsync(details, cancellationToken);
        }
        catch (ResourceException e)
        {
            log($"the next container may not get the volumes of this one: {e.Message}");
        }
    }

    private async Task RemoveAsync(string id, ContainerDetails details, CancellationToken cancellationToken)
    {
        await InheritAsync(details, cancellationToken);
        await engine.RemoveAsync(id, timeout, cancellationToken);
    }

    /// <summary>Returns false if the engine may start the container at the next boot.</summary>
    private async Task<bool> HaltAsync(string id, ContainerDetails details, CancellationToken cancellationToken)
    {
        var policy = details.RestartPolicy;
        if (policy is not ("" or "no") && await engine.TryEndRestartsAsync(id, timeout, cancellationToken))
        {
            log($"changed the restart policy of container {name} from {policy} to no, so that it cannot become a second copy");
            policy = "no";
        }

        await engine.HaltAsync(id, name, timeout, cancellationToken);
        return policy != "always";
    }

    private async Task InheritAsync(ContainerDetails details, CancellationToken cancellationToken)
    {
        // The disk may hang.
        foreach (var volume in await Task.Run(() => volumes.Inherit(details), cancellationToken).WaitAsync(cancellationToken))
            log($"later containers on this node keep using the volume {volume}");
    }
}
