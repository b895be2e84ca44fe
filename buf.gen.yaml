version: v2
clean: true
inputs:
  - directory: proto
plugins:
  - local: [node, packaging/protoc-gen-messages.ts]
    out: shared/gen
    strategy: all
    include_imports: true
    opt:
      - env=node
      - esModuleInterop=true
      - importSuffix=.ts
      - outputServices=grpc-js
      - oneof=unions-value
      - forceLong=bigint
      - enumsAsLiterals=true
      - removeEnumPrefix=true
      - unrecognizedEnum=true
      - useExactTypes=false
      - outputJsonMethods=false
      - annotateFilesWithVersion=false
      - useDate=true
  # The result types of the exported client. client/readable.ts converts messages to them.
  - local: [node, packaging/protoc-gen-readable.ts]
    out: shared/gen/readable
    strategy: all
    types:
      - slipway.provisioner.v1.ProvisionerService
      - slipway.provisioner.v1.IdentityService
      - slipway.provisioner.v1.OperatorService
      - slipway.provisioner.v1.TokenService
      - slipway.provisioner.v1.FleetService
      - slipway.provisioner.v1.InspectionService
      - slipway.provisioner.v1.PlanService
      - slipway.provisioner.v1.RevisionService
      - slipway.provisioner.v1.SecretService
      - slipway.provisioner.v1.AuthorityService
      - slipway.provisioner.v1.ProvisioningEventService
      - slipway.provisioner.v1.WebhookService
      - slipway.provisioner.v1.RolloutService
      - slipway.provisioner.v1.ChangeService
      - slipway.discovery.v1.RefusalService
    opt:
      - onlyTypes=true
      - outputServices=none
      - importSuffix=.ts
      - Mgoogle/protobuf/duration.proto=../../../../../grpc/duration-ms.ts
      - forceLong=number
      - stringEnums=true
      - enumsAsLiterals=true
      - unrecognizedEnum=true
      - useOptionals=messages
      - exportCommonSymbols=false
      - annotateFilesWithVersion=false
      - useDate=true
  - local: [node, packaging/protoc-gen-descriptors.ts]
    out: shared/gen
    strategy: all
