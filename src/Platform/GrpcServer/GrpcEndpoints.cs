using System.Reflection;
using Grpc.Core;
using Membership.Grpc.Server.Calls;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Membership.Grpc.Server;

/// <summary>Registers generated gRPC services with Grpc.AspNetCore.Server.</summary>
public static class GrpcEndpoints
{
    /// <summary>
    /// Registers a service instance, which must derive from a generated <c>...Base</c> class. The instance handles all calls, including
    /// concurrent ones.
    /// </summary>
    /// <remarks>
    /// The package's own registration would create an instance per call, and does not support services that bind their own methods.
    /// </remarks>
    public static void MapGrpcService<TService>(this IEndpointRouteBuilder endpoints, TService service)
        where TService : class
    {
        ArgumentNullException.ThrowIfNull(service);
        var definition = ServerServiceDefinition.CreateBuilder();
        FindBindMethod(service.GetType())
            .Invoke(null, BindingFlags.DoNotWrapExceptions, null, [new ServiceDefinitionBinder(definition), service], null);
        GrpcEndpointRouteBuilderExtensions.MapGrpcService(endpoints, definition.Build());
    }

    /// <summary>Registers the dependencies of the call pipeline.</summary>
    internal static void AddGrpcServices(this IServiceCollection services, GrpcServerOptions options)
    {
        services.AddSingleton(options);
        services.AddSingleton<ActiveStreamTracker>();
        services.AddSingleton<CallMiddleware>();
        services.AddSingleton<CallInterceptor>();
        services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = options.MaxReceiveBytes;
            grpc.ResponseCompressionAlgorithm = options.CompressReplies ? "gzip" : null;
            grpc.Interceptors.Add<CallInterceptor>();
        });
    }

    private static MethodInfo FindBindMethod(Type service)
    {
        var bind = service.GetCustomAttribute<BindServiceMethodAttribute>(inherit: true)
            ?? throw new ArgumentException(
                $"{service} is not a gRPC service: derive it from the generated ...Base class.", nameof(service));
        return bind.BindType.GetMethods(BindingFlags.Public | BindingFlags.Static).First(method =>
            method.Name == bind.BindMethodName && method.GetParameters() is [var binder, var bound]
            && binder.ParameterType == typeof(ServiceBinderBase) && bound.ParameterType.IsAssignableFrom(service));
    }
}
