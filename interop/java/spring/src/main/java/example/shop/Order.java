package example.shop;

/** The customer pays at most {@code budget}. */
public record Order(String id, String sku, int quantity, int budget) {}
