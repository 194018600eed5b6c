using System.Text.Json;
using Grpc.Core;
using Membership.Links;

namespace Membership.Daemon.Infrastructure;

/// <summary>The names of enum values as they appear in metrics and status output. Other programs depend on these names.</summary>
internal static class EnumNames
{
    private static readonly Dictionary<StatusCode, string> Statuses =
        Enum.GetValues<StatusCode>()
            .ToDictionary(static status => status, static status => JsonNamingPolicy.SnakeCaseUpper.ConvertName(status.ToString()));

    /// <summary>All reasons for dropping a packet, each with its name, such as <c>bad_tag</c>.</summary>
    public static IReadOnlyList<(string Name, DropReason Reason)> DropReasons { get; } =
        [.. Enum.GetValues<DropReason>().Select(static reason => (JsonNamingPolicy.SnakeCaseLower.ConvertName(reason.ToString()), reason))];

    /// <summary>
    /// Returns the name of a gRPC status, such as <c>DEADLINE_EXCEEDED</c>. Returns <c>UNKNOWN</c> for a code that gRPC does not define,
    /// which a service may return.
    /// </summary>
    public static string GetName(StatusCode status) => Statuses.GetValueOrDefault(status, "UNKNOWN");
}
