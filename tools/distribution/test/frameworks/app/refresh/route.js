import { revalidatePath, revalidateTag } from "next/cache";

export async function POST(request) {
  if (request.nextUrl.searchParams.has("path")) revalidatePath("/page");
  else revalidateTag("data", { expire: 0 });
  return new Response();
}
