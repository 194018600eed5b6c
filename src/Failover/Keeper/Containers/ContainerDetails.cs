using System.Text.Json;

namespace Membership.Keeper.Containers;

/// <summary>The facts that decide what may happen to a container which the run has not created itself.</summary>
/// <param name="IsOwn">A keeper has created the container.</param>
/// <param name="RestartPolicy">The policy by which the engine starts it again; empty or <c>no</c> if there is none.</param>
/// <param name="Volumes">The engine's volumes that it mounts.</param>
internal sealed record ContainerDetails(string Status, bool IsOwn, string RestartPolicy, IReadOnlyList<(string Name, string Path)> Volumes)
{
    /// <summary>The label with which a keeper marks its containers. Its value is the container's name.</summary>
    public const string Label = "membership.resource";

    /// <summary>The template with which an engine prints the input of <see cref="Parse"/>.</summary>
    public const string Template =
        "[{{json .State.Status}},{{json .Config.Labels}},{{json .HostConfig.RestartPolicy.Name}},{{json .Mounts}}]";

    /// <param name="name">The name that the cluster gives the container.</param>
    public static ContainerDetails Parse(JsonElement answer, string name) => new(
        answer[0].ToString(), GetText(answer[1], Label) == name, answer[2].ToString(),
        answer[3].ValueKind != JsonValueKind.Array ? [] :
        [
            .. answer[3].EnumerateArray().Where(static mount => GetText(mount, "Type") == "volume")
                .Select(static mount => (GetText(mount, "Name"), GetText(mount, "Destination"))),
        ]);

    private static string GetText(JsonElement map, string key) =>
        map.ValueKind == JsonValueKind.Object && map.TryGetProperty(key, out var value) ? value.ToString() : "";
}
