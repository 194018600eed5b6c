using System.Globalization;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Converts membership views to their protobuf messages.</summary>
internal sealed class ViewProtoMapper(CurrentConfiguration configuration)
{
    /// <summary>Formats an incarnation id as 16 hexadecimal digits.</summary>
    public static string FormatIncarnationId(ulong incarnationId) => incarnationId.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Converts an installed view to its protobuf message.</summary>
    public Proto.View ToProto(InstalledView installed)
    {
        var view = installed.View;
        return new Proto.View
        {
            Id = view.Id.ToString(),
            Transitional = view.IsTransitional,
            Number = view.Number,
            Members = { view.Members.Select(ToProtoMember) },
            Previous = view.Previous?.ToString() ?? "",
            Joined = { view.Joined.Select(ToProtoMember) },
            Left = { view.Left.Select(ToProtoMember) },
            TNs = installed.Time,
            Revision = installed.Revision,
        };
    }

    private Proto.ViewMember ToProtoMember(ViewMember member) =>
        new() { Node = member.Node.Value, Name = configuration.NameOf(member.Node) ?? "", Boot = FormatIncarnationId(member.Incarnation) };
}
