using Google.Protobuf.Reflection;
using Grpc.Reflection;
using Microsoft.AspNetCore.Routing;
using V1 = Grpc.Reflection.V1;
using V1Alpha = Grpc.Reflection.V1Alpha;

namespace Membership.Grpc.Server.Services;

/// <summary>Registers the gRPC server reflection service.</summary>
public static class ReflectionEndpoints
{
    /// <summary>Registers reflection v1 and v1alpha for the given services. The reflection services also list themselves.</summary>
    public static void MapGrpcReflection(this IEndpointRouteBuilder endpoints, params IEnumerable<ServiceDescriptor> services)
    {
        ServiceDescriptor[] all = [.. services, V1.ServerReflection.Descriptor, V1Alpha.ServerReflection.Descriptor];
        // Clients print the services in the order received.
        Array.Sort(all, static (left, right) => string.CompareOrdinal(left.FullName, right.FullName));
        var names = Array.ConvertAll(all, static service => service.FullName);
        // No service imports the error details, but a client needs their descriptors to print an error code.
        var symbols = SymbolRegistry.FromFiles([.. all.Select(static service => service.File), Google.Rpc.ErrorInfo.Descriptor.File]);
        endpoints.MapGrpcService(new ReflectionV1ServiceImpl(names, symbols));
        endpoints.MapGrpcService(new ReflectionServiceImpl(names, symbols));
    }
}
