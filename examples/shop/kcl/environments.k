"""What differs between the shop's environments."""

schema Environment:
    isProduction: bool = False
    hasSale: bool = False
    settlementCron: str
    settlementShards: int
    purchasesPerSecond: int
    # Per minute, for the most popular product.
    hotProductLimit: int
    accessMode: "enforce" | "monitor"
    # The services that may take money from an account.
    accountCallers: [str] = ["order"]

byName: {str:Environment} = {
    staging = {
        hasSale = True
        settlementCron = "*/10 * * * *"
        settlementShards = 1
        purchasesPerSecond = 50
        hotProductLimit = 5
        accessMode = "monitor"
    }
    production = {
        isProduction = True
        settlementCron = "0 2 * * *"
        settlementShards = 4
        purchasesPerSecond = 2000
        hotProductLimit = 20
        accessMode = "enforce"
    }
}
